package v1alpha1

// Credits are prepaid tokens that a client spends once.
type Credits struct {
	// Bought is an integer expression: the sum of all that the client has ever
	// bought for its pack, as in "int(row['bought'])". An empty column counts as 0.
	// It can read period.today and period.start, so credits can expire. If it
	// fails, or is not from 0 to 10^15, the client has no credits.
	//
	// +required
	Bought Expression `json:"bought"`

	// Pack is a string expression that names the client's credits, as in
	// "row['pack']". With a new value, none of them are spent yet. It can read
	// only the row. An empty value is the same as no pack.
	//
	// +optional
	Pack Expression `json:"pack,omitempty"`
}
