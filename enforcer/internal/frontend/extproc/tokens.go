package extproc

import (
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/sluice-dev/sluice/internal/request/claims"
)

// tokens has the metadata of jwt_authn. It is decoded when a limit first reads a claim.
type tokens struct {
	encoded []byte // a Struct; nil once it is decoded
	decoded claims.Tokens
}

// Claim implements request.Claims.
func (t *tokens) Claim(issuer, name string) string {
	if t.encoded != nil {
		var metadata structpb.Struct
		if proto.Unmarshal(t.encoded, &metadata) == nil { // otherwise the client has no claims
			t.decoded.Reset(&metadata)
		}
		t.encoded = nil
	}
	return t.decoded.Claim(issuer, name)
}
