package accesslog

import (
	"strings"
	"testing"
)

const common = `192.0.2.7 - - [02/Mar/2026:11:00:05 +0100] "GET /a?b=c HTTP/1.1" 200 12`

func TestLines(t *testing.T) {
	for _, c := range []struct{ name, line, want string }{
		{"common", common, "10:00:05 192.0.2.7 GET /a 200 ?b=c"},
		{"combined", common + ` "-" "a \x22b\x22"`, `10:00:05 192.0.2.7 GET /a 200 ?b=c user-agent=a "b"`},
		{"milliseconds", common + ` "-" "-" msec=1772445605.250 request_time=0.300 host=Shop.example`, "10:00:04.95 192.0.2.7 GET shop.example/a 200 took 300ms ?b=c"},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := open(t, c.line, Options{bufferSize: 1})
			if got := strings.Join(collect(t, r, describe), "\n"); got != c.want {
				t.Errorf("got  %s\nwant %s\n%+v", got, c.want, r.Summary())
			}
		})
	}
}
