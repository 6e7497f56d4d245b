package modelusage

import "github.com/sluice-dev/sluice/internal/request"

// maxAnswers is the number of answers in a stream whose running counts are kept.
const maxAnswers = 1 << 10

// answerCounts are the tokens of an answer. The input includes the cached tokens.
type answerCounts struct{ input, cached, output int64 }

// raise keeps the higher value of each count, and returns by how much they have grown.
func (a *answerCounts) raise(to answerCounts) (growth answerCounts) {
	growth = answerCounts{max(0, to.input-a.input), max(0, to.cached-a.cached), max(0, to.output-a.output)}
	a.add(growth)
	return growth
}

func (a *answerCounts) add(more answerCounts) {
	a.input = min(a.input+more.input, maxCount)
	a.cached = min(a.cached+more.cached, maxCount)
	a.output = min(a.output+more.output, maxCount)
}

// answerList follows the native formats of SGLang, TGI and llama.cpp. They have no usage for the whole response, but counts
// for each answer. A list has one element for each answer. A stream mixes the events of all answers, with an index and running counts.
type answerList struct {
	isTGI     bool         // the response has TGI's text
	inHeaders answerCounts // TGI's counts, until its text confirms the format

	// These describe the current event.
	current answerCounts
	index   int64
	reports bool

	// A client of llama.cpp can remove either count from its response.
	hasInput, hasOutput bool

	begun   int64 // answers with a report
	sum     answerCounts
	running []answerCounts // by index

	// The answers from maxAnswers on count like the largest of them.
	untracked int64
	largest   answerCounts

	covered int64 // the estimate for the text up to the last count of output
}

// tgiHeaderCounts returns the counts that TGI sends with a response that is not a stream.
func tgiHeaderCounts(headers request.Lookup) answerCounts {
	return answerCounts{
		input:  parseCount([]byte(request.Find(headers, "x-prompt-tokens"))),
		output: parseCount([]byte(request.Find(headers, "x-generated-tokens"))),
	}
}

func (l *answerList) beginEvent() {
	l.current = answerCounts{}
	l.index = 0
	l.reports = false
}

// noteTGI reads the key of TGI's text.
func (l *answerList) noteTGI() {
	l.isTGI = true
	if l.inHeaders.input > 0 {
		l.count(answerInput, l.inHeaders.input)
	}
	if l.inHeaders.output > 0 {
		l.count(answerOutput, l.inHeaders.output)
	}
	l.inHeaders = answerCounts{}
}

func (l *answerList) count(f field, n int64) {
	l.reports = true
	switch f {
	case answerInput:
		l.current.input = max(l.current.input, n)
		l.hasInput = true
	case answerNewInput:
		l.current.input = max(l.current.input, n)
	case answerCached:
		l.current.cached = max(l.current.cached, n)
	case answerOutput:
		l.current.output = max(l.current.output, n)
		l.hasOutput = true
	}
}

// endEvent adds the counts of an event, or of an element if inList is set. Text is the estimate for all text so far.
func (l *answerList) endEvent(inList bool, text int64) {
	if !l.reports {
		return
	}
	if l.hasOutput {
		l.covered = text
	}
	if l.isTGI { // its index counts the tokens of a single answer
		l.index = 0
	}
	switch {
	case inList:
		l.begun++
		l.sum.add(l.current)
	case l.index >= maxAnswers:
		l.untracked = max(l.untracked, l.index+1-maxAnswers)
		l.largest.raise(l.current)
	default:
		if missing := int(l.index) + 1 - len(l.running); missing > 0 {
			l.running = append(l.running, make([]answerCounts, missing)...)
		}
		answer := &l.running[l.index]
		if *answer == (answerCounts{}) {
			l.begun++
		}
		l.sum.add(answer.raise(l.current))
	}
}

func (l *answerList) hasCounts() bool { return l.begun > 0 || l.untracked > 0 }

// usage returns the sum of all reports.
func (l *answerList) usage() request.Usage {
	all := l.sum
	all.add(answerCounts{input: product(l.largest.input, l.untracked), output: product(l.largest.output, l.untracked)})
	cached := min(all.cached, all.input)
	u := request.Usage{Input: all.input - cached, CachedInput: cached, Output: all.output}
	u.Seen = u.Total() > 0
	return u
}
