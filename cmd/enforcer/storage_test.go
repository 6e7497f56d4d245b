package main

import (
	"io"
	"strings"
	"testing"
)

func TestTheDefaultFolder(t *testing.T) {
	const usual = "/home/a/.local/state/sluice/gossip-7946"
	for name, c := range map[string]struct{ args, env, folder, reason string }{
		"standalone":                {args: "--policies p", folder: usual},
		"a pool with serviceName":   {args: "--pool-namespace n", folder: usual},
		"a pod of the manager":      {args: "--pool-namespace n", env: "SLUICE_CHECKPOINTS=true"},
		"XDG_STATE_HOME":            {env: "XDG_STATE_HOME=/var/lib", folder: "/var/lib/sluice/gossip-7946"},
		"a relative one":            {env: "XDG_STATE_HOME=state", folder: usual},
		"the first of two":          {args: "--gossip-listen 127.0.0.1:7946", folder: usual},
		"a second enforcer":         {args: "--gossip-listen 127.0.0.2:7946", folder: "/home/a/.local/state/sluice/gossip-127.0.0.2-7946"},
		"IPv6":                      {args: "--gossip-listen [::1]:7946", folder: "/home/a/.local/state/sluice/gossip-__1-7946"},
		"a random port":             {args: "--gossip-listen 127.0.0.1:0", reason: "whose port is random"},
		"no home":                   {env: "HOME=", reason: "neither XDG_STATE_HOME nor HOME"},
		"a named folder":            {args: "--storage /counts", env: "SLUICE_STORAGE=off", folder: "/counts"},
		"off":                       {args: "--storage off", folder: "off"},
		"off, in the environment":   {env: "SLUICE_STORAGE=off", folder: "off"},
		"off, by an empty variable": {env: "SLUICE_STORAGE=", folder: "off"},
		"a database":                {args: "--postgres-url-file f"},
		"a guest":                   {args: "--policies-from-peers"},
		"the drop-in":               {args: "--ratelimit-config c", folder: usual},
	} {
		variables := map[string]string{"HOME": "/home/a"}
		key, value, _ := strings.Cut(c.env, "=")
		variables[key] = value
		env := func(name string) (string, bool) { v, ok := variables[name]; return v, ok }
		f, err := parse(strings.Fields(c.args), env, io.Discard)
		if err != nil {
			t.Fatal(err)
		}
		o := &f.options
		chooseStorage(o, env)
		if o.Storage != c.folder || o.StorageIsDefault != strings.Contains(c.folder, "gossip-") {
			t.Errorf("%s: the folder is %q, by default: %v; want %q", name, o.Storage, o.StorageIsDefault, c.folder)
		}
		if !strings.Contains(o.NoStorageReason, c.reason) || c.reason == "" && o.NoStorageReason != "" {
			t.Errorf("%s: the reason is %q, want %q", name, o.NoStorageReason, c.reason)
		}
	}
}
