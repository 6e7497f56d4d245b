package schemas

import (
	"errors"
	"fmt"
)

// apisixConfig has the fields that apisix.yaml sets. APISIX has its schemas only in Lua, and the Go type of its
// ingress controller for forward-auth lacks timeout, allow_degradation and status_on_error. Look up a new field
// in apisix/schema_def.lua or apisix/plugins.
type apisixConfig struct {
	Routes []struct {
		ID              string `json:"id"`
		URI             string `json:"uri"`
		EnableWebsocket bool   `json:"enable_websocket"`
		Upstream        struct {
			Type  string         `json:"type"`
			Nodes map[string]int `json:"nodes"`
		} `json:"upstream"`
		Plugins struct {
			ForwardAuth struct {
				URI              string   `json:"uri"`
				RequestHeaders   []string `json:"request_headers"`
				ClientHeaders    []string `json:"client_headers"`
				Timeout          int      `json:"timeout"`
				AllowDegradation bool     `json:"allow_degradation"`
				StatusOnError    int      `json:"status_on_error"`
			} `json:"forward-auth"`
			ProxyRewrite struct {
				Headers struct {
					Remove []string `json:"remove"`
				} `json:"headers"`
			} `json:"proxy-rewrite"`
		} `json:"plugins"`
	} `json:"routes"`
}

// apisix checks the fields, and the bounds of the plugin's schema.
func apisix(document []byte) error {
	var config apisixConfig
	err := decode(document, &config)
	for _, r := range config.Routes {
		if a := r.Plugins.ForwardAuth; a.URI == "" || a.Timeout < 1 || a.Timeout > 60000 || a.StatusOnError < 200 || a.StatusOnError > 599 {
			err = errors.Join(err, fmt.Errorf("route %s: forward-auth needs a uri, a timeout of 1 to 60000, and a status_on_error of 200 to 599", r.ID))
		}
	}
	return err
}
