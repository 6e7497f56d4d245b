package accesslog

import (
	"strconv"
	"strings"
	"testing"
)

const (
	albLine = `h2 2026-03-02T10:00:05.750000Z app/web/0123abcd 192.0.2.7:4711 10.0.0.5:80 0.001 0.498 0.001 429 200 90 120 ` +
		`"GET https://shop.example:443/a?b=c HTTP/2.0" "app \x22x\x22" CIPHER TLSv1.3 arn "Root=1-2" "shop.example" "-" 0 2026-03-02T10:00:05.250000Z "forward" "-"`

	cloudFrontLine = "2026-03-02\t10:00:05\tFRA2\t120\t192.0.2.7\tGET\td1.cloudfront.example\t/a\t200\t-\tapp%20x\tb=c%2520d\t-\tMiss\tid\t" +
		"shop.example\thttps\t90\t0.000\t198.51.100.1,%20198.51.100.2\tTLSv1.3"
)

func TestLogsOfAWS(t *testing.T) {
	const ofALB = `10:00:05.25 192.0.2.7 GET shop.example/a 429 took 500ms ?b=c user-agent=app "x"`
	for _, c := range []struct{ name, log, want string }{
		{"ALB", albLine, ofALB},
		{"ALB in an export", `{"ingestionTime":1772445699000,"message":` + strconv.Quote(albLine) + "}", ofALB},
		{"ALB with IPv6", strings.Replace(albLine, "192.0.2.7", "2001:db8::1", 1), strings.Replace(ofALB, "192.0.2.7", "2001:db8::1", 1)},
		{"ALB after a connection without a request", strings.Replace(albLine, "GET", "-", 1) + "\n" + albLine, ofALB},
		{
			"CloudFront without its heading", cloudFrontLine,
			"10:00:05 192.0.2.7 GET shop.example/a 200 ?b=c%20d user-agent=app x x-forwarded-for=198.51.100.1, 198.51.100.2",
		},
		{
			"CloudFront with chosen fields",
			"#Version: 1.0\r\n#Fields: c-ip timestamp(ms) cs-method cs-uri-stem time-taken sc-status\r\n192.0.2.7\t1772445605750\tPUT\t/a\t0.5\t000\r\n",
			"10:00:05.25 192.0.2.7 PUT /a 0 took 500ms",
		},
		{
			"CloudFront's JSON",
			`{"date":"2026-03-02","time":"10:00:05","c-ip":"192.0.2.7","cs-method":"GET","cs-uri-stem":"/a","sc-status":"200","cs(User-Agent)":"app%20x"}`,
			"10:00:05 192.0.2.7 GET /a 200 user-agent=app x",
		},
	} {
		r := open(t, c.log, Options{})
		got := strings.Join(collect(t, r, describe), "\n")
		if got != c.want || r.Summary().Unreadable > 0 {
			t.Errorf("%s:\n got %s\nwant %s\n%+v", c.name, got, c.want, r.Summary())
		}
	}
}
