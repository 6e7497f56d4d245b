package main

import (
	"crypto/hmac"
	"crypto/sha1"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
)

const (
	apiKeyAuth = "apiKeyAuth"
	basicAuth  = "basicAuth"
	jwtAuth    = "jwt"

	// All SecurityPolicies use the same headers, so the manager must find out which of them applies to a route.
	apiKeyHeader = "x-api-key"
	userHeader   = "x-user"

	issuer     = "https://shop.example"
	signingKey = "0123456789abcdef0123456789abcdef"
	password   = "secret"
)

var users = []string{"alice", "bob", proPlan}

// auth is a SecurityPolicy.
type auth struct {
	kind       string
	target     target
	bySelector bool
	sanitizes  bool // removes apiKeyHeader
	forwards   bool // sets userHeader
}

func drawAuth(d dice, kind string, t target) *auth {
	return &auth{
		kind:       kind,
		target:     t,
		bySelector: t != onRule && d.oneIn(2),
		sanitizes:  kind == apiKeyAuth && d.oneIn(2),
		forwards:   !d.oneIn(3),
	}
}

func (a *auth) labels() []string {
	place := "SecurityPolicy: on the " + string(a.target)
	if a.bySelector {
		place += ", by targetSelectors"
	}
	return []string{place, "SecurityPolicy: " + a.String()}
}

func (a *auth) String() string {
	text := a.kind
	if a.sanitizes {
		text += " sanitize"
	}
	if a.forwards {
		text += " " + a.forwardField()
	}
	return text
}

func (a *auth) forwardsClaims() bool { return a != nil && a.kind == jwtAuth && a.forwards }

func (a *auth) forwardField() string {
	switch a.kind {
	case apiKeyAuth:
		return "forwardClientIDHeader"
	case basicAuth:
		return "forwardUsernameHeader"
	default:
		return "claimToHeaders"
	}
}

// objects returns the SecurityPolicy for a Gateway or a route, and its Secret.
func (a *auth) objects(namespace, name, targetName string) []object {
	var all []object
	settings := fields{}
	switch a.kind {
	case apiKeyAuth:
		keys := fields{}
		for _, user := range users {
			keys[user] = "key-of-" + user
		}
		all = append(all, secret(namespace, name, keys))
		settings["credentialRefs"] = list{fields{"name": name}}
		settings["extractFrom"] = list{fields{"headers": list{apiKeyHeader}}}
		settings["sanitize"] = a.sanitizes
	case basicAuth:
		all = append(all, secret(namespace, name, fields{".htpasswd": htpasswd()}))
		settings["users"] = fields{"name": name}
	case jwtAuth:
		settings["providers"] = list{a.provider()}
	}
	if a.forwards && a.kind != jwtAuth {
		settings[a.forwardField()] = userHeader
	}

	spec := fields{a.kind: settings}
	ref := targetRef(a.target, targetName)
	if a.bySelector {
		spec["targetSelectors"] = list{fields{"kind": ref["kind"], "matchLabels": fields{nameLabel: targetName}}}
	} else {
		spec["targetRefs"] = list{ref}
	}
	return append(all, newObject("SecurityPolicy", namespace, name, spec))
}

func (a *auth) provider() fields {
	keys := fmt.Sprintf(`{"keys": [{"kty": "oct", "alg": "HS256", "k": %q}]}`, base64URL([]byte(signingKey)))
	provider := fields{"name": "shop", "issuer": issuer, "localJWKS": fields{"type": "Inline", "inline": keys}}
	if a.forwards {
		provider[a.forwardField()] = list{
			fields{"claim": "sub", "header": userHeader},
			fields{"claim": "scope", "header": "x-granted"},
		}
	}
	return provider
}

// htpasswd uses SHA-1, the only hash that Envoy accepts.
func htpasswd() string {
	hash := sha1.Sum([]byte(password))
	text := ""
	for _, user := range users {
		text += user + ":{SHA}" + base64.StdEncoding.EncodeToString(hash[:]) + "\n"
	}
	return text
}

// credentials returns the headers with which a user passes. A nil auth needs none.
func (a *auth) credentials(user string, claims map[string]string) http.Header {
	header := http.Header{}
	if a == nil {
		return header
	}
	switch a.kind {
	case apiKeyAuth:
		header.Set(apiKeyHeader, "key-of-"+user)
	case basicAuth:
		header.Set("authorization", "Basic "+base64.StdEncoding.EncodeToString([]byte(user+":"+password)))
	case jwtAuth:
		header.Set("authorization", "Bearer "+token(user, claims))
	}
	return header
}

func token(user string, claims map[string]string) string {
	all := map[string]string{"iss": issuer, "sub": user}
	maps.Copy(all, claims)
	payload, _ := json.Marshal(all) // cannot fail for strings
	signed := base64URL([]byte(`{"alg":"HS256"}`)) + "." + base64URL(payload)
	mac := hmac.New(sha256.New, []byte(signingKey))
	mac.Write([]byte(signed))
	return signed + "." + base64URL(mac.Sum(nil))
}

func base64URL(data []byte) string { return base64.RawURLEncoding.EncodeToString(data) }
