package postgres

import (
	"cmp"
	"fmt"
	"net"
	"strconv"
	"time"
)

// pgx sends each parameter that it does not know to the server as a setting. This file handles those that libpq keeps
// on the client.

// ignorable has the parameters that enforcers lack, and whether a value is safe to ignore.
var ignorable = map[string]func(value string) bool{
	"gsslib": always, "gssdelegation": always, "sslcompression": always, "load_balance_hosts": always, "sslkeylogfile": always,
	"gssencmode": func(value string) bool { return value != "require" },
	"requiressl": func(value string) bool { return value == "0" },
	"hostaddr":   isEmpty, "requirepeer": isEmpty, "sslcrl": isEmpty, "sslcrldir": isEmpty, "ssl_max_protocol_version": isEmpty,
	"ssl_min_protocol_version": func(value string) bool { return value != "TLSv1.3" }, // Go requires 1.2
}

func always(string) bool        { return true }
func isEmpty(value string) bool { return value == "" }

// takeClientParameters removes the parameters that are not settings of the server, and returns the dialer that they describe.
func takeClientParameters(parameters map[string]string) (*net.Dialer, error) {
	for name, isSafe := range ignorable {
		if value, ok := parameters[name]; ok && !isSafe(value) {
			return nil, fmt.Errorf("enforcers do not support the parameter %s: remove it from the URL", name)
		}
		delete(parameters, name)
	}
	parameters["application_name"] = cmp.Or(parameters["application_name"], parameters["fallback_application_name"], "sluice")
	delete(parameters, "fallback_application_name")

	on := 1
	idle := 0
	interval := 0
	count := 0
	for name, to := range map[string]*int{"keepalives": &on, "keepalives_idle": &idle, "keepalives_interval": &interval, "keepalives_count": &count} {
		var err error
		if *to, err = strconv.Atoi(cmp.Or(parameters[name], strconv.Itoa(*to))); err != nil {
			return nil, fmt.Errorf("the parameter %s of the URL is not a number", name)
		}
		delete(parameters, name)
	}
	if on == 0 {
		return &net.Dialer{KeepAlive: -1}, nil
	}
	return &net.Dialer{KeepAliveConfig: net.KeepAliveConfig{
		Enable: true, Count: cmp.Or(count, keepAlive.Count),
		Idle: cmp.Or(time.Duration(idle)*time.Second, keepAlive.Idle), Interval: cmp.Or(time.Duration(interval)*time.Second, keepAlive.Interval),
	}}, nil
}
