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

// UsageSource says how responses report the tokens of a language model, and what
// the tokens cost.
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

	// Prices lists what models cost. A cost reads the result as usage.price, in
	// millionths of your currency, rounded up once for each request. The longest
	// pattern that matches a model applies, so the order does not matter. The list
	// needs an entry with the model "*", for all other models.
	//
	// +optional
	// +listType=map
	// +listMapKey=model
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=256
	// +kubebuilder:validation:XValidation:rule="self.exists(p, p.model == '*')",message="a model that is not listed needs a price too: add an entry with the model '*'"
	Prices []ModelPrice `json:"prices,omitempty"`
}

// ModelPrice has the prices of a model, each for a million tokens.
type ModelPrice struct {
	// Model is a name such as gpt-5, a prefix such as gpt-5-mini*, or * alone. Case
	// does not matter.
	//
	// +required
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	// +kubebuilder:validation:XValidation:rule="self.matches('^[^*]*[*]?$')",message="write the name of a model, a prefix that ends with *, or * alone"
	Model string `json:"model"`

	// Input is the price of usage.input.
	//
	// +required
	Input Price `json:"input"`

	// CachedInput is the price of usage.cachedInput. The default is input.
	//
	// +optional
	CachedInput Price `json:"cachedInput,omitempty"`

	// CacheWrite is the price of usage.cacheWrite. The default is input.
	//
	// +optional
	CacheWrite Price `json:"cacheWrite,omitempty"`

	// Output is the price of usage.output.
	//
	// +required
	Output Price `json:"output"`
}

// Price is what a million tokens cost: a number in quotes with at most six
// decimals, such as "0.25".
//
// +kubebuilder:validation:MaxLength=32
// +kubebuilder:validation:XValidation:rule="self.matches('^[0-9]{1,9}([.][0-9]{1,6})?$')",message="write a number from 0 to 999999999 with at most six decimals, such as '0.25'"
type Price string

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
