package canonical

import (
	"strings"

	"github.com/sluice-dev/sluice/internal/request"
)

// MethodHeaders are the headers with which many servers let a client replace the method of its request.
var MethodHeaders = [...]string{"x-http-method", "x-http-method-override", "x-method-override"}

// MethodParameter does the same in a query.
const MethodParameter = "_method"

// AppendOtherMethods appends the methods whose handler a server may run for a request, apart from the one that was sent. Those
// are the methods in MethodHeaders and MethodParameter, and GET for HEAD. The result may have repetitions.
func AppendOtherMethods(to []string, h *request.HTTP) []string {
	if h.Method == "HEAD" {
		to = append(to, "GET")
	}
	for _, name := range MethodHeaders {
		list := request.Find(h.Headers, name)
		for list != "" { // a proxy may have joined several lines
			var method string
			method, list, _ = strings.Cut(list, ",")
			to = appendMethod(to, method, h.Method)
		}
	}
	query, isRaw := h.Query.(Query)
	if !isRaw {
		return appendMethod(to, request.Find(h.Query, MethodParameter), h.Method)
	}
	if strings.Contains(string(query), "method") || strings.Contains(string(query), "%") { // rules out most queries quickly
		for _, method := range query.AppendValues(make([]string, 0, 2), MethodParameter, Literal) {
			to = appendMethod(to, method, h.Method)
		}
	}
	return to
}

// appendMethod appends the readings of one method, except the one that was sent.
func appendMethod(to []string, method, sent string) []string {
	method = strings.ToUpper(strings.TrimFunc(method, isBlank))
	if method != sent && method != "" {
		to = append(to, method)
	}
	if method == "HEAD" && sent != "GET" {
		to = append(to, "GET")
	}
	return to
}
