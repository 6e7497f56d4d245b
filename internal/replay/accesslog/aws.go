package accesslog

import (
	"net/url"
	"strings"

	"github.com/sluice-dev/sluice/internal/limit"
)

// isALB reports whether a line begins like those of an Application Load Balancer: with the type of the connection, and a time.
func isALB(line string) bool {
	kind, rest, _ := strings.Cut(line, " ")
	switch kind {
	case "http", "https", "h2", "grpcs", "ws", "wss":
		return hasShape(rest, "0000-00-00T00:00:00.000000Z app/")
	}
	return false
}

// parseALB reads a line of an Application Load Balancer.
func (f *fields) parseALB(line string) error {
	const endAt, clientAt, statusAt, requestAt, agentAt = 1, 3, 8, 12, 13
	f.format = ALB
	w := words{rest: line}
	var columns [agentAt + 1]string
	for i := range columns {
		columns[i] = w.next()
	}
	if w.cut {
		return errCut
	}
	client := columns[clientAt] // always with a port, and IPv6 may lack its brackets
	f.client = strings.Trim(client[:max(0, strings.LastIndexByte(client, ':'))], "[]")
	f.addHeader("user-agent", f.unescape(columns[agentAt]))
	if err := f.setALBTimes(columns[endAt], w); err != nil {
		return err
	}
	if err := f.setStatus(columns[statusAt]); err != nil {
		return err
	}
	return f.setRequest(f.unescape(columns[requestAt]))
}

// setALBTimes sets the end of a request, and its duration. Its start is the only time in the rest of the line.
func (f *fields) setALBTimes(end string, rest words) error {
	var start limit.Instant
	for rest.rest != "" && start == 0 {
		isText := rest.quoted()
		word := rest.next()
		if !isText && hasShape(word, "0000-00-00T") && f.setTime(word) == nil {
			start = f.time
		}
	}
	if err := f.setTime(end); err != nil {
		return err
	}
	f.ended = true
	f.setDuration(f.time.Sub(start), start != 0)
	return nil
}

// cloudFrontFields has the names in CloudFront's standard logs, as text or JSON.
var cloudFrontFields = newFieldMap(CloudFront, []field{
	{name: "timestamp(ms)", role: endRole},
	{name: "time", role: endRole},
	{name: "timestamp", role: endRole},
	{name: "date", role: dateRole},
	{name: "c-ip", role: clientRole},
	{name: "cs-method", role: methodRole},
	{name: "x-host-header", role: hostRole}, // cs(Host) is the distribution's own name
	{name: "cs-uri-stem", role: pathRole},
	{name: "cs-uri-query", role: queryRole},
	{name: "sc-status", role: statusRole},
	{name: "time-taken", role: durationRole, unit: limit.Second},
	{name: "x-forwarded-for", role: headerRole, header: forwardedFor},
	{name: "cs(User-Agent)", role: headerRole, header: "user-agent"},
	{name: "cs(Referer)", role: headerRole, header: "referer"},
	{name: "cs(Cookie)", role: headerRole, header: "cookie"},
})

// cloudFrontColumns are the first default columns, for lines that have lost their heading.
var cloudFrontColumns = strings.Fields(`date time x-edge-location sc-bytes c-ip cs-method cs(Host) cs-uri-stem sc-status cs(Referer)
	cs(User-Agent) cs-uri-query cs(Cookie) x-edge-result-type x-edge-request-id x-host-header cs-protocol cs-bytes time-taken x-forwarded-for`)

const cloudFrontHeading = "#Fields:"

// isCloudFront reports whether a line seems to be a row of CloudFront's text.
func (f *fields) isCloudFront(line string) bool {
	if f.columns != nil {
		return strings.Contains(line, "\t")
	}
	return hasShape(line, "0000-00-00\t00:00:00\t") && strings.Count(line, "\t") >= len(cloudFrontColumns)-1
}

func (f *fields) parseCloudFront(line string) error {
	columns := f.columns
	if columns == nil {
		columns = cloudFrontColumns
	} else if strings.Count(line, "\t") != len(columns)-1 {
		return errColumns
	}
	r := row{fieldMap: cloudFrontFields}
	for _, name := range columns {
		var cell string
		cell, line, _ = strings.Cut(line, "\t")
		f.take(&r, name, cell)
	}
	return f.setRow(&r)
}

// decodeCloudFront joins the date and the time of a row, and undoes the escapes that CloudFront adds.
func (f *fields) decodeCloudFront(r *row) {
	v := &r.values
	if hasShape(v[endRole], "00:00:00") {
		v[endRole] = v[dateRole] + "T" + v[endRole] + "Z"
	}
	v[pathRole] = strings.ReplaceAll(v[pathRole], "%25", "%")
	v[queryRole] = strings.ReplaceAll(v[queryRole], "%25", "%")
	for i := range f.headers {
		if decoded, err := url.PathUnescape(f.unescape(f.headers[i].Value)); err == nil {
			f.headers[i].Value = decoded
		}
	}
}
