package timezone_test

import (
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/internal/limit/timezone"
)

func TestANameAlwaysHasTheSameZone(t *testing.T) {
	for name, want := range map[string]string{
		"": "", "UTC": "", "Etc/GMT+12": "Etc/GMT+12", "America/Port-au-Prince": "America/Port-au-Prince",
		"America/Argentina/Buenos_Aires": "America/Argentina/Buenos_Aires",
	} {
		first, err := timezone.Load(name)
		if again, _ := timezone.Load(name); err != nil || first.Name() != want || again != first {
			t.Errorf("%q: got %q and error %v, want %q; the same again: %v", name, first.Name(), err, want, again == first)
		}
	}
}

func TestOtherNamesAreErrors(t *testing.T) {
	for _, name := range []string{"Local", "localtime", "posix/UTC", "Europe", "Europe//Berlin", "Europe/./Berlin", "europe/berlin", "Mars/Olympus", "+02:00", "PST"} {
		if _, err := timezone.Load(name); err == nil || !strings.Contains(err.Error(), "use a name of the IANA database") {
			t.Errorf("%q: error %v", name, err)
		}
	}
}
