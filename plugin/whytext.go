package plugin

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"github.com/sluice-dev/sluice/internal/format/denial"
	"github.com/sluice-dev/sluice/internal/replay/accesslog"
)

// maxEpisodes is the number of episodes of each kind in the text. They are the latest ones.
const maxEpisodes = 20

func (c Why) text(r *whyResult, zone *time.Location) string {
	var out strings.Builder
	fmt.Fprintf(&out, "The logs have denials of %s %s.\n", counted(len(r.Nodes), "enforcer"), between(r.First, r.Last, zone))
	if !c.To.IsZero() {
		fmt.Fprintf(&out, "Searched %s.\n", between(c.From, c.To, zone))
	}
	if len(r.Denials) == 0 {
		out.WriteString("\nFound no denial of this client. A limit may know it by another key, such as its address, or a value that the policy computes.\n")
	}
	writeEpisodes(&out, r.Denials, zone)
	if len(r.Shared) > 0 {
		out.WriteString("\nThese denials have no key, so some of them may be this client's:\n")
		writeEpisodes(&out, r.Shared, zone)
	}
	return out.String()
}

func writeEpisodes(out *strings.Builder, all []denial.Sum, zone *time.Location) {
	if earlier := len(all) - maxEpisodes; earlier > 0 {
		fmt.Fprintf(out, "\nLeft out %s: narrow the search with --at, or add -o json.\n", counted(earlier, "earlier episode"))
		all = all[earlier:]
	}
	for i := range all {
		s := &all[i]
		verb := "denied"
		if s.Shadow {
			verb = "is not enforced, but would have denied"
		}
		fmt.Fprintf(out, "\n%s %s %s %s.\n", accesslog.Printable(s.String()), verb, counted(int(s.Count), "request"), between(s.First, s.Last, zone))
		for _, field := range [][2]string{
			{"reason", reasonText(s.Reason)},
			{"rate", s.Rate},
			{"key", deniedKeyText(s)},
			{"retry", retryText(s, zone)},
			{"request", s.RequestID},
			{"trace", s.TraceID},
		} {
			if field[1] != "" {
				fmt.Fprintf(out, "  %-8s %s\n", field[0]+":", accesslog.Printable(field[1]))
			}
		}
	}
}

func deniedKeyText(s *denial.Sum) string {
	text := cmp.Or(s.Key, strings.Join(s.Client, ","))
	if s.Respelled {
		text += " (differs from --key in case or spaces: it is the same client only if the limit ignores those)"
	}
	return text
}

func reasonText(r denial.Reason) string {
	return cmp.Or(map[denial.Reason]string{
		denial.UsedUp:         "the quota was used up",
		denial.Banned:         "the client was banned for using up its quota",
		denial.Blocked:        "an override or the client's own rate denies all requests",
		denial.CostTooHigh:    "the cost was higher than the limit ever allows",
		denial.InFlight:       "too many requests were in flight",
		denial.FairShare:      "the service was busy, and the client had used its share",
		denial.WaitTimeout:    "the request waited, and did not get its turn in time",
		denial.Unavailable:    "the limit could not be checked; the client may have had quota left",
		denial.InvalidRequest: "the request had conflicting headers, an unreadable body or a refund that the limit refuses",
	}[r], string(r))
}

func retryText(s *denial.Sum, zone *time.Location) string {
	if s.Until.IsZero() {
		return "waiting does not help: the request or the policy has to change"
	}
	return "allowed from " + s.Until.Add(time.Second-1).In(zone).Format(momentLayout)
}

const momentLayout = time.DateTime + " MST"

// between returns "at TIME" or "from TIME to TIME". It does not repeat the date.
func between(first, last time.Time, zone *time.Location) string {
	first, last = first.In(zone), last.In(zone)
	switch {
	case first.Unix() == last.Unix():
		return "at " + first.Format(momentLayout)
	case first.Format(time.DateOnly+"MST") == last.Format(time.DateOnly+"MST"):
		return "from " + first.Format(time.DateTime) + " to " + last.Format(time.TimeOnly+" MST")
	}
	return "from " + first.Format(momentLayout) + " to " + last.Format(momentLayout)
}
