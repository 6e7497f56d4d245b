package kube

import (
	"fmt"
	"strings"
	"time"
	"unicode/utf8"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/controllers/internal/attach"
)

// Maximum lengths of texts, in bytes.
const (
	maxMessage   = 4 << 10 // of a condition; the API server accepts 32 KiB
	MaxEventNote = 1000    // of an event; the API server accepts 1 KiB
	MaxRejection = 200     // of the reason why an enforcer rejects a document, inside a condition
)

// SetConditions sets the conditions for a generation, and keeps those of other writers. The
// transition time changes only with the status of a condition.
func SetConditions(conditions *[]metav1.Condition, generation int64, now time.Time, all ...metav1.Condition) {
	for _, c := range all {
		c.ObservedGeneration = generation
		c.LastTransitionTime = metav1.NewTime(now)
		c.Message = Shorten(c.Message, maxMessage)
		meta.SetStatusCondition(conditions, c)
	}
}

// EnforcerCount returns how many of the ready enforcers are programmed, as a status shows it.
func EnforcerCount(programmed, ready int) *v1alpha1.EnforcerCount {
	return &v1alpha1.EnforcerCount{
		Programmed: int32(programmed),
		Ready:      int32(ready),
		Summary:    fmt.Sprintf("%d/%d", programmed, ready),
	}
}

// Enumerate joins the first three texts of a list and counts the others.
func Enumerate(list []string) string {
	const most = 3
	if len(list) > most {
		return fmt.Sprintf("%s; and %d more", strings.Join(list[:most], "; "), len(list)-most)
	}
	return strings.Join(list, "; ")
}

// Shorten returns a text of at most n bytes. A cut text ends with an ellipsis.
func Shorten(text string, n int) string {
	const ellipsis = "…"
	if len(text) <= n {
		return text
	}
	end := n - len(ellipsis)
	for end > 0 && !utf8.RuneStart(text[end]) {
		end--
	}
	return text[:end] + ellipsis
}

// ProgrammedAfter returns the problem of the condition Programmed, which also depends on the condition Accepted.
func ProgrammedAfter(accepted, programmed attach.Problem) attach.Problem {
	if accepted.Reason != "" {
		return attach.Problem{Reason: v1alpha1.ReasonNotAccepted, Message: "see the condition Accepted"}
	}
	return programmed
}
