package frontends

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
)

const (
	tokenIssuer = "https://login.shop.example"
	tokenKey    = "only for the probes, on loopback"
)

func encode(text string) string { return base64.RawURLEncoding.EncodeToString([]byte(text)) }

// tokenOf returns a JWT for a user.
func tokenOf(user string) string {
	claims := fmt.Sprintf(`{"iss":%q,"sub":%q}`, tokenIssuer, user)
	text := encode(`{"alg":"HS256"}`) + "." + encode(claims)
	signature := hmac.New(sha256.New, []byte(tokenKey))
	signature.Write([]byte(text))
	return text + "." + encode(string(signature.Sum(nil)))
}

// VerifyTokens returns Envoy's filter that verifies the tokens of the probes, and puts their claims in its metadata under a key.
func VerifyTokens(metadataKey string) map[string]any {
	type object = map[string]any
	keys := fmt.Sprintf(`{"keys":[{"kty":"oct","alg":"HS256","k":%q}]}`, encode(tokenKey))
	provider := object{"issuer": tokenIssuer, "local_jwks": object{"inline_string": keys}, "payload_in_metadata": metadataKey}
	requirements := []object{{"provider_name": "login"}, {"allow_missing": object{}}}
	return object{"name": "envoy.filters.http.jwt_authn", "typed_config": object{
		"@type":     "type.googleapis.com/envoy.extensions.filters.http.jwt_authn.v3.JwtAuthentication",
		"providers": object{"login": provider},
		"rules":     []object{{"match": object{"prefix": "/"}, "requires": object{"requires_any": object{"requirements": requirements}}}},
	}}
}
