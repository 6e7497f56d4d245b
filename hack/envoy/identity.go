package main

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"net/http"
)

// tokenKey signs the tokens of the check.
const tokenKey = "only for this check, on loopback"

// verifyTokens returns a filter that accepts the tokens of two issuers, and requests without a valid token.
func verifyTokens() object {
	keys := object{"inline_string": `{"keys": [{"kty": "oct", "alg": "HS256", "k": "` + encode(tokenKey) + `"}]}`}
	providers := object{}
	requirements := []object{{"allow_missing_or_failed": object{}}}
	for _, issuer := range []string{"login", "partners"} {
		providers[issuer] = object{"issuer": issuer, "local_jwks": keys, "payload_in_metadata": issuer}
		requirements = append(requirements, object{"provider_name": issuer})
	}
	return object{"name": "jwt", "typed_config": object{
		"@type": filters + "http.jwt_authn.v3.JwtAuthentication", "providers": providers,
		"rules": []object{{"match": object{"prefix": "/own/"}, "requires": object{"requires_any": object{"requirements": requirements}}}},
	}}
}

// claimsToState is the filter of docs/envoy.md that hands the claims to the module.
var claimsToState = object{"name": "sluice-claims", "typed_config": object{
	"@type": filters + "http.set_filter_state.v3.Config",
	"on_request_headers": []object{{
		"object_key": "sluice.jwt", "factory_key": "envoy.string",
		"format_string": object{"text_format_source": object{"inline_string": "%DYNAMIC_METADATA(envoy.filters.http.jwt_authn)%"}},
	}},
}}

func encode(text string) string { return base64.RawURLEncoding.EncodeToString([]byte(text)) }

// bearer returns the header for a token of a user.
func bearer(issuer string, user int, key string) http.Header {
	token := encode(`{"alg":"HS256"}`) + "." + encode(fmt.Sprintf(`{"iss":%q,"user":{"id":%d}}`, issuer, user))
	mac := hmac.New(sha256.New, []byte(key))
	mac.Write([]byte(token))
	return http.Header{"Authorization": {"Bearer " + token + "." + encode(string(mac.Sum(nil)))}}
}

// checkIdentity checks which requests share a counter, by what each leaves of it.
func (g *guests) checkIdentity() error {
	const id = 1234567890123
	var errs []error
	for _, c := range []struct {
		name, path string
		header     http.Header
		taken      int
	}{
		{"a user", "/own/user", bearer("login", id, tokenKey), 1},
		{"the same user", "/own/user", bearer("login", id, tokenKey), 2},
		{"the next user", "/own/user", bearer("login", id+1, tokenKey), 1},
		{"no token", "/own/user", nil, 1},
		{"a wrong signature", "/own/user", bearer("login", id+2, "another key"), 2},
		{"another issuer", "/own/user", bearer("partners", id+3, tokenKey), 3},
		{"a route", "/own/route/cart/1", nil, 1},
		{"the same route", "/own/route/cart/2", nil, 2},
		{"another route", "/own/route/orders/1", nil, 1},
		{"a cookie", "/own/cookie", http.Header{"Cookie": {"id=a"}}, 1},
		{"a cookie in the second header", "/own/cookie", http.Header{"Cookie": {"theme=dark", "id=a"}}, 2},
		{"a repeated cookie", "/own/cookie", http.Header{"Cookie": {"id=b", "id=a"}}, 1},
		{"another repeated cookie", "/own/cookie", http.Header{"Cookie": {"id=c; id=a"}}, 2},
	} {
		if taken, err := g.taken(c.path, c.header, ""); err != nil || taken != c.taken {
			errs = append(errs, errors.Join(fmt.Errorf("%s is request %d of its counter, want %d", c.name, taken, c.taken), err))
		}
	}
	return errors.Join(errs...)
}
