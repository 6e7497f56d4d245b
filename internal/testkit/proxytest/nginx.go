package proxytest

import "strings"

// NginxFailsOpen is the line of nginx.conf without which nginx fails closed.
const NginxFailsOpen = "error_page 502 503 504 = @unanswered;"

// PlaceNginx replaces the addresses in nginx.conf.
func PlaceNginx(at Site) []string {
	listen := "listen " + at.V4 + ";"
	if at.H2 != "" {
		listen += " listen " + at.H2 + " http2;"
	}
	listenV6 := ""
	if at.V6 != "" {
		listenV6 = "listen " + at.V6 + ";"
	}
	return append(at.EnforcerHTTP(), "server app:8080", "server "+at.App, "listen 80;", listen, "listen [::]:80;", listenV6)
}

// NginxCommand returns the arguments that start nginx with a file.
func NginxCommand(at Site, file string) []string {
	return []string{"-p", at.Dir, "-c", file, "-e", at.Dir + "/error.log"}
}

// NginxMain returns a file like /etc/nginx/nginx.conf, which includes the configuration. All
// paths are in the folder of the site.
func NginxMain(at Site, file string) (string, error) {
	return strings.NewReplacer("DIR", at.Dir, "FILE", file).Replace(`daemon off;
worker_processes 1;
pid DIR/nginx.pid;
events { worker_connections 1024; }
http {
  access_log off;
  client_body_temp_path DIR/body;
  proxy_temp_path DIR/proxy;
  fastcgi_temp_path DIR/fastcgi;
  uwsgi_temp_path DIR/uwsgi;
  scgi_temp_path DIR/scgi;
  include FILE;
}
`), nil
}
