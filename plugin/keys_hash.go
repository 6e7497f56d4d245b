package plugin

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/sluice-dev/sluice/internal/format/inspect"
	"github.com/sluice-dev/sluice/internal/policy/clientname"
)

// resolve finds the one recent client that has the hashes in k.Key. A key may also just look like a hash: literal is the client
// with that key, and counters are its counters.
func (k Keys) resolve(ctx context.Context, o *Options, enforcers []enforcer, literal inspect.Client, counters []*inspect.Counter) (inspect.Client, error) {
	recent, dropIns, problem := askRecent(ctx, enforcers)
	own := clientname.OfKey(literal.Key)
	isLiteral := !standingOf(counters).isEmpty()
	var found []inspect.RecentClient
	var names []string
	for _, c := range recent.Of(func(n inspect.Name) bool { return n == literal.Name }).Clients {
		isLiteral = isLiteral || slices.Equal(c.Hashes, own)
		if k.names(c.Hashes, own) {
			found = append(found, c)
			names = append(names, hashesText(c.Hashes))
		}
	}
	// A long hash always means its client. Otherwise another client could prevent a reset by using that hash as its key.
	isShort := slices.ContainsFunc(k.Key, isShortHash)
	if isLiteral && isShort {
		names = append(names, hashesText(own))
	}
	var reason string
	switch {
	case len(found) == 0 && isLiteral:
		return literal, nil
	case len(dropIns) > 0:
		reason = fmt.Sprintf("these enforcers cannot find a client by its hash, because they run the rules of envoyproxy/ratelimit: %s; write the client's own value", strings.Join(dropIns, ", "))
	case len(found) == 0 && problem == nil:
		o.writeNote("Note: no recent client has this hash, so it is taken as the client's own value. kubectl sluice top lists the hashes.")
		return literal, nil
	case len(found) == 0:
		reason = "no recent client has this hash: copy one from kubectl sluice top, or write the client's own value"
	case len(names) > 1:
		reason = "several clients match: write " + strings.Join(names, " or ")
	case isShort && problem != nil:
		reason = "an enforcer that does not answer may know another client with this hash: write " + names[0]
	case found[0].Handle == "":
		reason = "the key of this client is too long to remember: write the client's own value"
	default:
		return inspect.Client{Name: literal.Name, Key: found[0].Hashes, Handle: found[0].Handle}, nil
	}
	return inspect.Client{}, errors.Join(fmt.Errorf("limit %s, --key %s: %s", literal.Name, hashesText(k.Key), reason), problem)
}

// names reports whether k.Key names the client with some hashes. Own has the hashes of the typed parts themselves.
func (k Keys) names(hashes, own []string) bool {
	if len(hashes) != len(k.Key) || len(own) != len(k.Key) {
		return false
	}
	for i, text := range k.Key {
		typed, isHash := clientname.Parse(text)
		part, _ := clientname.Parse(hashes[i])
		if isHash && !typed.Matches(part) || !isHash && own[i] != hashes[i] {
			return false
		}
	}
	return true
}

func isShortHash(text string) bool {
	hash, ok := clientname.Parse(text)
	return ok && !hash.IsLong()
}

// hashesText quotes the hashes of a client, because # begins a comment in a shell and in YAML.
func hashesText(hashes []string) string {
	if len(hashes) == 0 {
		return "all clients"
	}
	return "'" + printable(strings.Join(hashes, "', '")) + "'"
}
