package observe

import (
	"fmt"
	"net/netip"
)

// WrongHook warns about an ext_proc filter whose streams are refused because of its configuration.
func (o *Observer) WrongHook(proxy netip.Addr, correction string) {
	o.warn(o.proxies.Add(o.now(), proxyProblem{"wrong_hook", proxy}, func() string {
		return fmt.Sprintf("proxy %s is refused, so its requests fail or are not limited: %s", proxy, correction)
	}))
}
