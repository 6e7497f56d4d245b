package main

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"strings"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	"sigs.k8s.io/yaml"

	"github.com/sluice-dev/sluice/internal/testkit/program"
	"github.com/sluice-dev/sluice/internal/testkit/proxytest"
)

// checkRedirects checks that a request counts once if try_files redirects it. It does nothing if nginx is
// not checked.
func (s *stage) checkRedirects(e *program.Enforcer) error {
	i, err := s.startChanged("nginx", "try_files", e, func(site) []string {
		return []string{ // a redirect to the same location, as for a single-page application
			"proxy_pass http://app;", "root /; try_files $uri/ /; proxy_pass http://app;",
			proxytest.NginxFailsOpen, "",
		}
	})
	if i == nil {
		return err
	}
	for _, check := range []func(context.Context, instance) error{limited(func(id string) ask { return ask{target: "/path/" + id} }), fieldsOfSuccess} {
		if err := check(s.Context, *i); err != nil {
			return fmt.Errorf("%s: %w", i.Name, err)
		}
	}
	return nil
}

// nginxBeforeEnvoy returns an nginx whose application is an Envoy.
func nginxBeforeEnvoy() proxy {
	return proxy{
		program: "nginx", files: []string{"nginx-before-envoy.conf"}, wrapper: proxytest.NginxMain, command: proxytest.NginxCommand,
		place: func(at site) []string { return append(proxytest.PlaceNginx(at), "envoy:80", at.App) },
		ownH2: true,
	}
}

// ingressMain returns the part of the controller's nginx.conf that concerns authorization, with
// the snippets of the ConfigMap and the annotations of the Ingress at their places.
func ingressMain(at site, file string) (string, error) {
	text, err := os.ReadFile(file)
	if err != nil {
		return "", err
	}
	first, second, _ := strings.Cut(string(text), "\n---\n")
	second, third, _ := strings.Cut(second, "\n---\n")
	var config, headers corev1.ConfigMap
	if err := yaml.UnmarshalStrict([]byte(first), &config); err != nil {
		return "", fmt.Errorf("the ConfigMap in %s: %w", file, err)
	}
	var ingress networkingv1.Ingress
	if err := yaml.UnmarshalStrict([]byte(second), &ingress); err != nil {
		return "", fmt.Errorf("the Ingress in %s: %w", file, err)
	}
	const prefix = "nginx.ingress.kubernetes.io/"
	if err := yaml.UnmarshalStrict([]byte(third), &headers); err != nil {
		return "", fmt.Errorf("the second ConfigMap in %s: %w", file, err)
	}
	rendered := strings.NewReplacer(
		"AUTH-HEADERS", setHeaders(&headers, ingress.Annotations[prefix+"auth-proxy-set-headers"]),
		"LISTEN", "listen "+at.V4+"; listen "+at.H2+" http2; "+ifAny("listen %s;", at.V6),
		"REAL-IP-FROM", strings.ReplaceAll(cmp.Or(config.Data["proxy-real-ip-cidr"], "0.0.0.0/0"), ",", "; set_real_ip_from "),
		"HTTP-SNIPPET", config.Data["http-snippet"],
		"SERVER-SNIPPET", config.Data["server-snippet"],
		"LOCATION-SNIPPET", config.Data["location-snippet"],
		"AUTH-SNIPPET", ingress.Annotations[prefix+"auth-snippet"],
		"AUTH-URL", ingress.Annotations[prefix+"auth-url"],
		"APP", at.App,
	).Replace(ingressTemplate)
	server := strings.TrimSuffix(file, ".yaml") + "-server.conf"
	if err := os.WriteFile(server, []byte(rendered), 0o644); err != nil {
		return "", err
	}
	return proxytest.NginxMain(at, server)
}

// setHeaders returns the directives for a ConfigMap, if the annotation auth-proxy-set-headers names it.
func setHeaders(headers *corev1.ConfigMap, annotation string) string {
	var lines strings.Builder
	if annotation == headers.Namespace+"/"+headers.Name {
		for name, value := range headers.Data {
			fmt.Fprintf(&lines, "proxy_set_header '%s' '%s';\n", name, value)
		}
	}
	return lines.String()
}

const ingressTemplate = `HTTP-SNIPPET
# As with use-forwarded-headers, which most controllers behind a balancer have.
real_ip_header X-Forwarded-For;
real_ip_recursive on;
set_real_ip_from REAL-IP-FROM;
map $http_upgrade $connection_upgrade { default upgrade; '' close; }
server {
  LISTEN
  SERVER-SNIPPET
  location = /_external-auth {
    internal;
    proxy_intercept_errors off;
    proxy_pass_request_body off;
    proxy_http_version 1.1;
    proxy_set_header Content-Length "";
    proxy_set_header X-Original-URL $scheme://$http_host$request_uri;
    proxy_set_header X-Original-Method $request_method;
    proxy_set_header X-Forwarded-For $remote_addr;
    AUTH-HEADERS
    AUTH-SNIPPET
    set $target "AUTH-URL";
    proxy_pass $target;
  }
  location / {
    set $proxy_host shop-app-8080;
    auth_request /_external-auth;
    proxy_http_version 1.1;
    proxy_connect_timeout 5s;
    proxy_read_timeout 60s;
    proxy_set_header Host $http_host;
    proxy_set_header Upgrade $http_upgrade;
    proxy_set_header Connection $connection_upgrade;
    proxy_pass http://APP;
    LOCATION-SNIPPET
  }
}
`
