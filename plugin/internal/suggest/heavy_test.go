package suggest_test

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// logins returns an hour in which users log in up to three times, and scripts try 150 passwords each.
func logins(users, scripts int, agent string) string {
	var log strings.Builder
	for user := range users {
		log.WriteString(visit(user, chrome, 0, time.Hour, 1+user%3, "/login"))
	}
	for script := range scripts {
		log.WriteString(visit(1000+script, agent, 0, time.Hour, 150, "/login"))
	}
	return log.String()
}

// impostors returns an hour in which 30 users load a file and log in. Scripts with their agent guess at all kinds of pace.
func impostors() string {
	var log strings.Builder
	for i := range 30 {
		log.WriteString(visit(i, chrome, 0, time.Hour, 1, "/style.css"))
		log.WriteString(visit(1000+i, chrome, 0, time.Hour, 40+10*i, "/login"))
	}
	return log.String() + logins(30, 0, "")
}

// guesses returns the logins of scripts with the agent of a browser.
func guesses(counts ...int) string {
	var log strings.Builder
	for i, count := range counts {
		log.WriteString(visit(1000+i, chrome, 0, time.Hour, count, "/login"))
	}
	return log.String()
}

func TestScriptsFarAboveEveryBrowserAreNotSpared(t *testing.T) {
	for _, c := range []struct {
		name, log string
		spare     bool
		perHour   int64
		warning   string
	}{
		{"over a hundredth", logins(300, 5, "curl/8"), false, 6, "add --spare-scripts"},
		{"one in a small log", logins(5, 1, "curl/8"), false, 6, "add --spare-scripts"},
		{"the majority", logins(30, 60, "curl/8"), false, 6, "60 of 90 clients"},
		{"with the agent of a browser", logins(30, 60, chrome), false, 6, "60 of 90 clients"},
		{"with that agent, and no gap to the users", impostors(), false, 6, "30 of 60 clients"},
		{"slow, and on a site without files", logins(30, 0, "") + guesses(100, 100, 100), false, 6, "3 of 33 clients"},
		{"without any sign", logins(30, 0, "") + guesses(20, 100, 100, 100), false, 200, "3 browsers sent over"},
		{"customers", logins(30, 60, "curl/8"), true, 300, ""},
		{"an API with a stray browser", logins(1, 60, "curl/8"), false, 300, "lower --untouched"},
	} {
		o := withHeadroom()
		o.When = []string{"request.path == '/login'"}
		o.SpareScripts = c.spare
		got := run(t, c.log, o)
		if got.Periods[2].Limit != c.perHour || !strings.Contains(fmt.Sprint(got.Warnings), c.warning) {
			t.Errorf("%s: %d per hour, %v; want %d, %q", c.name, got.Periods[2].Limit, got.Warnings, c.perHour, c.warning)
		}
	}
}
