package v1alpha1

// OnDeny shapes what an HTTP client gets from a limit. If several limits deny a
// request, the one with the longest wait decides.
type OnDeny struct {
	// Status is the HTTP status of a denial, such as 402. The default is 429.
	// Forward auth sends 429 instead of a status from 500 up, because proxies
	// admit the request after those.
	//
	// +optional
	// +kubebuilder:validation:Minimum=400
	// +kubebuilder:validation:Maximum=599
	Status *int32 `json:"status,omitempty"`

	// Message replaces the explanation in the body of a denial.
	//
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=256
	Message string `json:"message,omitempty"`

	// Format is Problem, OpenAI, Anthropic or JSONRPC. The default is Problem, a
	// body of RFC 9457.
	//
	// With OpenAI or Anthropic, a denial has the error body of that API, and tells
	// its SDKs not to retry a long wait. Responses have that API's quota headers
	// with the client's numbers, instead of those that the provider has sent.
	//
	// With JSONRPC, a denial is an error of JSON-RPC, as clients of MCP expect it.
	// With ext_proc and the Envoy module it has the id of the request, and the
	// default status is then 200. Such a limit cannot have wait.
	//
	// +optional
	Format ErrorFormat `json:"format,omitempty"`

	// QuotaHeaders is Show or Hide. The default is Show. With Hide, no header or
	// body has the name or the numbers of this limit. Denials keep Retry-After.
	//
	// +optional
	QuotaHeaders QuotaHeaders `json:"quotaHeaders,omitempty"`
}

// ErrorFormat is the API whose errors a client expects.
//
// +kubebuilder:validation:Enum=Problem;OpenAI;Anthropic;JSONRPC
type ErrorFormat string

// The formats of errors.
const (
	ErrorFormatProblem   ErrorFormat = "Problem"
	ErrorFormatOpenAI    ErrorFormat = "OpenAI"
	ErrorFormatAnthropic ErrorFormat = "Anthropic"
	ErrorFormatJSONRPC   ErrorFormat = "JSONRPC"
)

// QuotaHeaders says whether clients see their quota.
//
// +kubebuilder:validation:Enum=Show;Hide
type QuotaHeaders string

// The values of QuotaHeaders.
const (
	QuotaHeadersShow QuotaHeaders = "Show"
	QuotaHeadersHide QuotaHeaders = "Hide"
)
