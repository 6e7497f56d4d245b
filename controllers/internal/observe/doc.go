// Package observe turns the reports of enforcers into an [Observation] of their pool: which policies each one runs, how the
// limits are used, and what is wrong. [Clients] fetch a report, and a [Tracker] compares it with the earlier ones.
//
// To show a new fact of an enforcer in a status, add it to the inputs in inputs.go. A status is written when its inputs differ.
package observe
