package v1alpha1

// JWT selects one of the tokens that the proxy has verified.
type JWT struct {
	// Issuer is the claim iss of the token. Set it if the proxy accepts tokens of
	// several issuers, because their subjects may have the same names. Tokens of
	// other issuers then have no claims.
	//
	// +required
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	Issuer string `json:"issuer"`
}

// UsageSource says how responses report the tokens of a language model.
type UsageSource struct {
	// Format is the API of the responses: OpenAI or Anthropic. Each covers JSON
	// and event streams.
	//
	// +required
	Format UsageFormat `json:"format"`
}

// UsageFormat is the API of a language model.
//
// +kubebuilder:validation:Enum=OpenAI;Anthropic
type UsageFormat string

// The formats.
const (
	UsageFormatOpenAI    UsageFormat = "OpenAI"
	UsageFormatAnthropic UsageFormat = "Anthropic"
)
