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
	// Format is the API of the responses. Auto covers those of OpenAI,
	// Anthropic, Gemini and Ollama. The values OpenAI and Anthropic read the same
	// responses. With Anthropic, Sluice does not ask a stream of completions for
	// its usage.
	//
	// +required
	Format UsageFormat `json:"format"`

	// StreamOptions is IncludeUsage or Unchanged. The default is IncludeUsage:
	// Sluice adds stream_options.include_usage to a request for a stream of
	// completions. Choose Unchanged for a server that rejects this field. A stream
	// that reports no usage then pays an estimate.
	//
	// +optional
	StreamOptions StreamOptions `json:"streamOptions,omitempty"`
}

// StreamOptions says whether Sluice asks a stream of completions for its usage.
//
// +kubebuilder:validation:Enum=IncludeUsage;Unchanged
type StreamOptions string

// The values of StreamOptions.
const (
	StreamOptionsIncludeUsage StreamOptions = "IncludeUsage"
	StreamOptionsUnchanged    StreamOptions = "Unchanged"
)

// UsageFormat is the API of a language model.
//
// +kubebuilder:validation:Enum=Auto;OpenAI;Anthropic
type UsageFormat string

// The formats.
const (
	UsageFormatAuto      UsageFormat = "Auto"
	UsageFormatOpenAI    UsageFormat = "OpenAI"
	UsageFormatAnthropic UsageFormat = "Anthropic"
)
