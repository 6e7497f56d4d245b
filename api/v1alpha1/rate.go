package v1alpha1

// Rate is a number of tokens per period.
//
// +kubebuilder:validation:XValidation:rule="!has(self.timeZone) || self.per in ['Day', 'Week', 'Month', 'Year']",message="timeZone belongs to a rate per Day, Week, Month or Year: remove it, or use one of them"
// +kubebuilder:validation:XValidation:rule="!has(self.startDay) || self.per == 'Month' || self.per == 'Week' && self.startDay <= 7",message="startDay is a day from 1 to 31 with per: Month, or from 1 (Monday) to 7 with per: Week: change it, or remove it"
// +kubebuilder:validation:XValidation:rule="!has(self.from) || !has(self.from.startDay) || self.per in ['Week', 'Month']",message="from.startDay belongs to a rate per Week or Month: remove it, or use one of them"
type Rate struct {
	// Requests is the number of tokens. With the default cost, each request takes
	// one. It can be up to 10^15 with algorithm FixedWindow, and otherwise up to
	// 10^9.
	//
	// +required
	// +kubebuilder:validation:Format=int64
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=1000000000000000
	Requests int64 `json:"requests"`

	// Per is the period. It is a duration from 1ms to 8784h, such as 1s, 250ms or
	// 1h30m, in hours, minutes, seconds and milliseconds (GEP-2257 of the Gateway
	// API). With algorithm FixedWindow it can also be Day, Week, Month or Year of
	// the calendar.
	//
	// +required
	// +kubebuilder:validation:MinLength=2
	// +kubebuilder:validation:MaxLength=32
	// +kubebuilder:validation:XValidation:rule="self in ['Day', 'Week', 'Month', 'Year'] || self.matches('^([0-9]{1,5}(h|m|s|ms)){1,4}$')",message="use a duration of hours, minutes, seconds and milliseconds such as 1s, 250ms or 1h30m, or Day, Week, Month or Year"
	// +kubebuilder:validation:XValidation:rule="!self.matches('^([0-9]{1,5}(h|m|s|ms)){1,4}$') || (duration(self) >= duration('1ms') && duration(self) <= duration('8784h'))",message="use a duration from 1ms to 8784h (366 days)"
	Per string `json:"per"`

	// TimeZone is the time zone in which a Day, Week, Month or Year begins at
	// midnight. It is a name of the IANA database, such as America/Los_Angeles.
	// The default is UTC.
	//
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=64
	TimeZone string `json:"timeZone,omitempty"`

	// StartDay is the first day of a Month, from 1 to 31, or of a Week, from 1
	// (Monday) to 7 (Sunday). The default is 1. In a month that lacks this day,
	// the period begins on the last day.
	//
	// +optional
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=31
	StartDay int32 `json:"startDay,omitempty"`

	// From computes the number and the start day for each client. It needs
	// algorithm FixedWindow, a period of at least a minute, and any sharing except
	// Local. If a client's number or day changes, its usage still counts.
	//
	// +optional
	From RateFrom `json:"from,omitzero"`
}

// RateFrom has integer expressions that replace fields of a rate.
//
// +kubebuilder:validation:MinProperties=1
type RateFrom struct {
	// Requests replaces rate.requests, as in "int(row['quota'])". With 0, the
	// client is denied. It can read period.start, the date on which the client's
	// period began, such as 2026-12-15. If it fails, or is not from 0 to 10^15,
	// rate.requests applies.
	//
	// +optional
	Requests Expression `json:"requests,omitempty"`

	// StartDay replaces rate.startDay, as in "int(row['billingDay'])". A Unix time
	// in seconds stands for its day in rate.timeZone. If it fails or is not a valid
	// day, rate.startDay applies, and the client gets at most rate.requests.
	//
	// +optional
	StartDay Expression `json:"startDay,omitempty"`
}
