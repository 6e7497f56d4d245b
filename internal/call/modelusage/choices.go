package modelusage

import "github.com/sluice-dev/sluice/internal/request"

// maxChoices bounds the index of a choice, so that usage can be multiplied by the number of choices.
const maxChoices = 1 << 10

// choiceList follows the choices of a response. Most servers report one usage for all choices, or a running count that ends
// with the total. But llama.cpp reports each choice when it ends, and only the first one if the response is not a stream.
type choiceList struct {
	listed   int64 // the highest index plus one
	finished int64
	cutOff   bool  // a choice has reached the maximum
	timed    int64 // the output of a single choice, according to llama.cpp's timings

	current    counts // of the report that is being read
	reports    int64
	sum        request.Usage // of all reports
	awaited    bool          // a choice has ended since the last report
	cumulative bool          // there was a report although no choice had ended
}

func (l *choiceList) setIndex(text []byte) {
	l.listed = max(l.listed, min(parseCount(text)+1, maxChoices))
}

// finish ends a choice, unless the reason is empty.
func (l *choiceList) finish(reason []byte) {
	if len(reason) > 0 {
		l.finished++
		l.awaited = true
		l.cutOff = l.cutOff || string(reason) == "length"
	}
}

func (l *choiceList) endReport() {
	u := l.current.usage(request.Usage{})
	addCounts(&l.sum, &u)
	l.sum.Seen = l.sum.Seen || u.Seen
	l.reports++
	l.cumulative = l.cumulative || !l.awaited
	l.current = counts{}
	l.awaited = false
}

// reportSeparately reports whether the usage is the sum of the reports. It takes the number of choices that the request
// asks for. A single choice never has a sum, because some gateways repeat its end and its usage.
func (l *choiceList) reportSeparately(asked int64) bool {
	return max(l.listed, asked) > 1 && l.reports > 1 && !l.cumulative
}

// lackReports reports whether some choices are missing from the reported output. It takes the maximum of a choice.
func (l *choiceList) lackReports(output, maximum int64) bool {
	if l.reports == 0 || l.reports >= l.listed || l.cumulative || output == 0 {
		return false
	}
	usedByOne := l.cutOff && l.finished > 1 && output == maximum
	return l.reports > 1 || output == l.timed || usedByOne
}

// extrapolate returns the usage of all choices, if the others are like those with a report.
func (l *choiceList) extrapolate(u request.Usage) request.Usage {
	for _, count := range [...]*int64{&u.Input, &u.CachedInput, &u.CacheWrite, &u.Output} {
		*count = min(*count*l.listed/l.reports, maxCount)
	}
	return u
}
