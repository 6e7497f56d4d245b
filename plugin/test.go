package plugin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/sluice-dev/sluice/plugin/internal/policytest"
	"github.com/sluice-dev/sluice/plugin/internal/testfile"
)

// Test runs the requests in test files through the engine of an enforcer, and compares the answers with the expected ones.
// It needs no cluster. It returns an error unless there are tests and all of them pass.
type Test struct {
	Paths   []string       // files, or folders to search for *_test.yaml
	Run     *regexp.Regexp // selects tests by their names; nil selects all
	Verbose bool           // also list the tests that pass
	Strict  bool           // a test with a warning fails

	// Files are files or folders with policies, to use instead of those that the tests name. "-" is Options.In.
	Files []string

	// Recursive also reads the subfolders of each folder with policies.
	Recursive bool
}

// The values of testResult.Result. An error is a mistake in a file, or a test without a result.
const testPassed, testFailed, testError = "PASS", "FAIL", "ERROR"

// testResult is the result of a test, or the error of a whole file.
type testResult struct {
	Result  string       `json:"result"`
	File    string       `json:"file"`
	Line    int          `json:"line,omitempty"` // of the failed step, or else of the test
	Name    string       `json:"name,omitempty"`
	Error   string       `json:"error,omitempty"`
	Failure *testFailure `json:"failure,omitempty"`

	Warnings []string `json:"warnings,omitempty"`
}

func (c Test) run(ctx context.Context, o *Options) error {
	if len(c.Paths) == 0 {
		return errors.New("name a test file or a folder")
	}
	paths, err := testfile.Find(c.Paths)
	if err != nil {
		return errors.New(printableLines(err.Error()))
	}
	var given *policyFiles
	if len(c.Files) > 0 {
		if given, err = readPolicies(ctx, o, c.Files, c.Recursive); err != nil {
			return errors.New(printableLines(err.Error()))
		}
		given.noteSkipped(o)
	}
	var results []testResult
	for _, path := range paths {
		ofFile := c.runFile(ctx, o, path, given)
		for i := range ofFile {
			if o.Output != outputJSON && (c.Verbose || ofFile[i].Result != testPassed || ofFile[i].Warnings != nil) {
				fmt.Fprint(o.Out, ofFile[i].text())
			}
		}
		results = append(results, ofFile...)
	}
	if len(results) == 0 {
		return fmt.Errorf("--run %q matches no test: -v without --run lists their names", c.Run)
	}
	counts := map[string]int{}
	for i := range results {
		counts[results[i].Result]++
	}
	if o.Output == outputJSON {
		err = o.writeJSON(map[string]any{"tests": results})
	} else {
		_, err = fmt.Fprint(o.Out, testSummary(counts, len(results)))
	}
	if counts[testPassed] < len(results) {
		return cmp.Or(err, errors.New("not all tests passed"))
	}
	return err
}

// runFile returns the results of the selected tests in a file. Given is nil without Files.
func (c Test) runFile(ctx context.Context, o *Options, path string, given *policyFiles) (results []testResult) {
	s, err := c.loadSuite(ctx, o, path, given)
	if err != nil {
		return []testResult{{Result: testError, File: path, Error: err.Error()}}
	}
	for i := range s.Tests {
		t := &s.Tests[i]
		if c.Run != nil && !c.Run.MatchString(t.Name) {
			continue
		}
		r := testResult{Result: testPassed, File: path, Line: t.Line, Name: t.Name, Warnings: s.hiddenHeaders(t)}
		switch failure, err := policytest.Run(ctx, s.snapshot, t); {
		case err != nil:
			r.Result = testError
			r.Error = err.Error()
		case failure != nil:
			r.Result = testFailed
			r.Line = failure.Step.Line
			r.Failure = s.describe(failure)
		case c.Strict && (t.Doubts != nil || r.Warnings != nil):
			r.Result = testFailed
		}
		for _, doubt := range t.Doubts {
			r.Warnings = append(r.Warnings, doubt.Error())
		}
		results = append(results, r)
	}
	return results
}

func testSummary(counts map[string]int, all int) string {
	var b strings.Builder
	for _, result := range []string{testPassed, testFailed, testError} {
		if counts[result] > 0 {
			fmt.Fprintf(&b, "%s: %d/%d\n", result, counts[result], all)
		}
	}
	return b.String()
}
