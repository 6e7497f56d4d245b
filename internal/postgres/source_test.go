package postgres

import (
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/text/encoding/unicode"
)

// fileSource writes a URL and further files into a new folder.
func fileSource(t *testing.T, text string, files map[string][]byte) Source {
	t.Helper()
	folder := filepath.Join(t.TempDir(), "it's a+folder")
	if err := os.Mkdir(folder, 0o700); err != nil {
		t.Fatal(err)
	}
	s := Source{URLFile: filepath.Join(folder, "uri")}
	writeFile(t, s.URLFile, text)
	for name, content := range files {
		writeFile(t, filepath.Join(folder, name), string(content))
	}
	return s
}

func writeFile(t *testing.T, path, text string) {
	t.Helper()
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

// wantProblem checks the description of an error. With "", it wants no error.
func wantProblem(t *testing.T, err error, want string) {
	t.Helper()
	if got := Describe(err); !strings.Contains(got, want) || want == "" && err != nil {
		t.Errorf("the problem is %q, want %q", got, want)
	}
}

func TestFilesAsPeopleSaveThem(t *testing.T) {
	const text = "postgresql://me:p%40ss?word@db.example:6432/counts"
	utf16, _ := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(text + "\r\n")
	for _, saved := range []string{
		text, text + "\n", text + "\r\n", "\ufeff" + text + "\r\n", "\n  " + text + " \n\n", utf16,
		"host=db.example\r\nport=6432\r\ndbname=counts user=me password='p@ss?word'\r\n",
	} {
		c, err := fileSource(t, saved, nil).config()
		if err != nil {
			t.Errorf("%q: %v", saved, err)
		} else if got := fmt.Sprintln(c.User, c.Password, c.Host, c.Port, c.Database); got != "me p@ss?word db.example 6432 counts\n" {
			t.Errorf("%q is read as %s", saved, got)
		}
	}
}

func TestCheckSaysWhatIsWrong(t *testing.T) {
	for text, want := range map[string]string{
		"\n":                                   "is empty",
		`"postgres://h/d"`:                     "without quotes",
		"jdbc:postgresql://h/d?user=u":         "unknown form",
		"DATABASE_URL=postgres://h/d":          "unknown form",
		"postgres://u:p@ss@h/d":                "%40 for @",
		"postgres://u:12/ss@h/d":               "%2F for /",
		"postgres://u:100%@h/d":                "%25 for %",
		"postgres://h:port/d":                  "invalid port",
		"postgres://h/d\npostgres://h/e":       "several lines",
		"postgres://h/d?sslmode=on":            "invalid sslmode",
		"postgres://h/d?sslrootcert=missing":   "cannot read the file of sslrootcert",
		"postgres://h/d?connect_timeout=later": "a parameter",
		"host=h password=two words":            "single quotes",
		"host=h;password=p":                    "invalid host",
		"postgres://u:p@[::1]:1,h-2.example/d": "",
		"postgres:///d?host=/run/postgresql":   "",
	} {
		t.Run(text, func(t *testing.T) { wantProblem(t, fileSource(t, text, nil).Check(), want) })
	}
	wantProblem(t, Source{URLFile: filepath.Join(t.TempDir(), "missing")}.Check(), "no such file")
	wantProblem(t, fileSource(t, "postgres://h/d", map[string][]byte{"ca.crt": []byte("?")}).Check(), "ca.crt")
}

// secret begins and ends each password of the tests, so they notice if only a part is shown.
const secret = "Zq7Xw"

// awkward is the middle of passwords that people forget to encode.
var awkward = []string{"", "@", "/", ":", "?", "#", "%", "%z", " ", "'", `"`, `\`, "&", "=", "&x=", " x=", ",", "[", "\n", "\x00", "ä", "/?a=", "@/", ";"}

// placements returns connection strings with a password, in right and wrong places.
func placements(host, port, password string) (all []string) {
	for _, form := range []string{
		"postgres://sluice:PASSWORD@HOST:PORT/postgres",
		"postgres://sluice:PASSWORD@HOST:PORT/postgres?sslmode=on",
		"postgres://PASSWORD@HOST:PORT/postgres",
		"postgres://sluice:PASSWORD",
		"postgres://HOST:PORT/postgres?user=sluice&password=PASSWORD",
		"postgres://HOST:PORT?password=PASSWORD",
		"postgres://HOST:PORT/postgres&password=PASSWORD",
		"postgre://sluice:PASSWORD@HOST:PORT/postgres",
		"host=HOST port=PORT user=sluice password=PASSWORD",
		"host=HOST port=PORT user=sluice password = 'PASSWORD'",
		"host=HOST port=PORT user=sluice,password=PASSWORD",
		"host=HOST;port=PORT;password=PASSWORD",
		"PASSWORD",
	} {
		all = append(all, strings.NewReplacer("HOST", host, "PORT", port, "PASSWORD", password).Replace(form))
	}
	return all
}

func wantNoSecret(t *testing.T, s Source, err error) {
	t.Helper()
	if shown := fmt.Sprintf("%v %+v %v %s", s, err, err, Describe(err)); strings.Contains(strings.ToLower(shown), strings.ToLower(secret)) {
		t.Errorf("%q shows the password: %s", s.URL, shown)
	}
}

func FuzzPassword(f *testing.F) {
	for _, middle := range awkward {
		f.Add(middle)
	}
	f.Fuzz(func(t *testing.T, middle string) {
		password := secret + middle + secret
		if strings.Contains(middle, "ssl") || strings.Contains(middle, "file") {
			t.Skip("such parameters open files")
		}
		for _, text := range placements("db.example", "5432", password) {
			s := Source{URL: text}
			wantNoSecret(t, s, s.Check())
		}
		if strings.Contains(middle, "\x00") {
			return
		}
		encoded := strings.ReplaceAll(url.QueryEscape(password), "+", "%20")
		c, err := parse("postgres://me:"+encoded+"@db.example/d", url.Values{"application_name": {password}})
		if err != nil || c.Password != password || c.Host != "db.example" || c.RuntimeParams["application_name"] != password {
			t.Errorf("the encoded password %q does not work: %v", password, err)
		}
	})
}
