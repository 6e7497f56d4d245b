package engine

import (
	"crypto/hmac"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/base64"
	"encoding/binary"
	"slices"

	"github.com/sluice-dev/sluice/internal/engine/internal/ruleset"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/policy/match"
)

// An operator may know only the hash of a client. A node that has seen the client must not reveal its key, but a reset has to
// reach all nodes. So that node issues a handle: the key of the counter, and the client's override. The handle is encrypted,
// because the counter's key says where it is kept. It is valid until the policy or the hash seed changes.

// Client identifies a client of a limit: by a Handle if it has one, and otherwise by the values of its Key.
type Client struct {
	Name   policy.Name
	Key    []string
	Handle string
}

// The parts of a handle, in bytes. The tag authenticates the content, and selects the pad that encrypts it.
const (
	handleTag     = 15
	handleContent = 18
)

// handleSecret is the secret for the handles of one limit.
type handleSecret []byte

func handleSecretOf(rules *ruleset.Rules, l *policy.CompiledLimit) handleSecret {
	s := rules.Snapshot
	at := slices.IndexFunc(s.Document.Policies, func(p policy.Policy) bool { return p.Namespace == l.Quota.Namespace && p.Name == l.Quota.Policy })
	secret := binary.BigEndian.AppendUint64(slices.Clone(rules.Seed[:]), l.ID)
	return binary.BigEndian.AppendUint64(secret, s.PolicyDigests[at])
}

func (s handleSecret) sum(purpose string, text []byte) []byte {
	mac := hmac.New(sha256.New, s)
	mac.Write(append([]byte(purpose), text...))
	return mac.Sum(nil)
}

func (s handleSecret) seal(key limit.Key, override int) string {
	content := binary.BigEndian.AppendUint64(nil, key.Hi)
	content = binary.BigEndian.AppendUint64(content, key.Lo)
	content = binary.BigEndian.AppendUint16(content, uint16(override+1))
	tag := s.sum("client tag", content)[:handleTag]
	subtle.XORBytes(content, content, s.sum("client pad", tag))
	return base64.RawURLEncoding.EncodeToString(slices.Concat(tag, content))
}

func (s handleSecret) open(handle string) (key limit.Key, override int, ok bool) {
	sealed, err := base64.RawURLEncoding.DecodeString(handle)
	if err != nil || len(sealed) != handleTag+handleContent {
		return limit.Key{}, 0, false
	}
	tag := sealed[:handleTag]
	content := sealed[handleTag:]
	subtle.XORBytes(content, content, s.sum("client pad", tag))
	key = limit.Key{Hi: binary.BigEndian.Uint64(content), Lo: binary.BigEndian.Uint64(content[8:])}
	override = int(binary.BigEndian.Uint16(content[16:])) - 1
	return key, override, hmac.Equal(tag, s.sum("client tag", content)[:handleTag])
}

// account returns false if the limit does not exist, or if the key or the handle does not fit it.
func (c *Client) account(rules *ruleset.Rules) (Account, bool) {
	if c.Handle == "" || rules.Snapshot == nil {
		return accountOf(rules, c.Name, c.Key)
	}
	if l := rules.Snapshot.Limit(c.Name); l != nil {
		if key, override, ok := handleSecretOf(rules, l).open(c.Handle); ok && override < l.OverrideCount() {
			return Account{rules: rules, charge: match.ForCounter(l, key, override), byKey: l}, true
		}
	}
	return Account{rules: rules}, false
}

// AccountOfClient is AccountOf for a Client.
func (e Inspector) AccountOfClient(c *Client) (Account, bool) { return c.account(e.meters.rules()) }

// Handle returns the Client.Handle of an account that AccountOf has returned for a key.
func (a *Account) Handle(key []string) string {
	override, _ := a.byKey.OverrideAt(key)
	return handleSecretOf(a.rules, a.byKey).seal(a.charge.Key, override)
}

// Blocked reports whether an override denies all requests of the account. In mode Shadow, none does.
func (a *Account) Blocked() bool { return a.charge.Deny && !a.charge.Quota.Shadow }

// BanLeft returns how much longer the client of an account is banned, or 0.
func (e Inspector) BanLeft(now limit.Instant, a *Account) limit.Span {
	c := &a.charge
	ban := a.rules.Bans[c.Limit]
	if ban == nil || c.Deny || c.Unlimited {
		return 0
	}
	return e.records.Banned(now, c.Key, ban)
}

// CountBans returns the number of running bans that this node knows, by the ID of their limit.
func (e Inspector) CountBans(now limit.Instant) map[uint64]int {
	return e.records.CountBans(now, e.meters.rules().Bans)
}
