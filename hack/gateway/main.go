// Command gateway is the client and the application for run.sh. It sends the requests on its standard
// input to Envoy, and checks the answers. answers.txt describes the lines.
package main

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"
)

const envoy, application = "http://127.0.0.1:10080", "127.0.0.1:24100"

func main() {
	if len(os.Args) > 1 {
		fmt.Println("Sends requests to the Envoy of hack/gateway/run.sh, and checks the answers:\n  gateway <hack/gateway/answers.txt")
		return
	}
	if err := check(os.Stdin); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func check(in io.Reader) (wrong error) {
	l, err := net.Listen("tcp", application)
	if err != nil {
		return err
	}
	go func() {
		_ = http.Serve(l, http.HandlerFunc(echo))
	}()
	for lines := bufio.NewScanner(in); lines.Scan(); {
		request, want, _ := strings.Cut(lines.Text(), " => ")
		if strings.HasPrefix(request, "#") {
			continue
		}
		got, err := send(strings.Fields(request))
		if err != nil {
			return err
		}
		if !strings.HasPrefix(got, want) {
			wrong = errors.Join(wrong, fmt.Errorf("%s\n  got  %s\n  want %s", request, got, want))
		}
	}
	return wrong
}

// echo is the application. A request says which status and which cost its response has.
func echo(w http.ResponseWriter, r *http.Request) {
	w.Header()["X-Tokens"] = r.Header["X-Tokens"]
	if status, err := strconv.Atoi(r.Header.Get("X-Status")); err == nil {
		w.WriteHeader(status)
	}
}

// send sends the requests of a line, and describes their answers.
func send(words []string) (string, error) {
	count, countErr := strconv.Atoi(words[0])
	req, err := http.NewRequest(words[1], envoy+words[2], nil)
	if err := errors.Join(countErr, err); err != nil {
		return "", err
	}
	for _, field := range words[3:] {
		name, value, _ := strings.Cut(field, ":")
		req.Header.Set(name, strings.ReplaceAll(value, "+", " "))
	}
	var codes, fields []string
	for range count {
		answer, err := http.DefaultClient.Do(req)
		if err != nil {
			return "", err
		}
		answer.Body.Close()
		codes = append(codes, strconv.Itoa(answer.StatusCode))
		fields = limitFields(answer.Header)
		if req.Header.Get("X-Tokens")+req.Header.Get("X-Cost") != "" {
			time.Sleep(30 * time.Millisecond) // Envoy charges after the response, within its timeout of 20 ms
		}
	}
	return strings.Join(append([]string{strings.Join(codes, " ")}, fields...), " | "), nil
}

func limitFields(h http.Header) (all []string) {
	for name, values := range h {
		name = strings.ToLower(name)
		text := strings.Join(slices.Compact(strings.Split(strings.Join(values, " + "), ", ")), ", ")
		if strings.Contains(name, "reset") {
			text = fmt.Sprintf("(%d)", len(values))
		}
		if strings.Contains(name, "ratelimit") || name == "retry-after" {
			all = append(all, strings.TrimPrefix(name, "x-ratelimit-")+"="+text)
		}
	}
	slices.Sort(all)
	return all
}
