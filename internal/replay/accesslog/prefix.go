package accesslog

import "strings"

// maxPod is the length of the longest prefix of kubectl: a pod's name has up to 253 bytes, and a container's 63.
const maxPod = len("[pod//") + 253 + 63

// cutPod removes the [pod/NAME/CONTAINER] of kubectl logs --prefix.
func cutPod(line string) (pod, rest string) {
	if strings.HasPrefix(line, "[pod/") {
		if pod, rest, ok := strings.Cut(line, "]"); ok && len(pod) <= maxPod {
			return pod, strings.TrimPrefix(rest, " ")
		}
	}
	return "", line
}

// piece is a line that a container has written, or a part of it. Runtimes split lines at 16 KiB.
type piece struct {
	text   string
	output int // 0 for stdout, 1 for stderr
	last   bool
}

// unwrap removes the time of kubectl logs --timestamps, or what a container runtime adds to a line in its files:
//
//	2026-03-02T10:00:05.123456789Z stdout F TEXT
//	{"log":"TEXT\n","stream":"stdout","time":"2026-03-02T10:00:05.123456789Z"}
//
// It reports whether the line is from a runtime. These times are not used, because proxies buffer their output.
func (f *fields) unwrap(line string) (_ piece, wrapped bool) {
	if strings.HasPrefix(line, `{"log":"`) {
		return f.unwrapDocker(line)
	}
	line = cutTimestamp(line)
	if len(line) < len("stdout F") || line[:7] != "stdout " && line[:7] != "stderr " || line[7] != 'F' && line[7] != 'P' {
		return piece{text: line}, false
	}
	p := piece{text: strings.TrimPrefix(line[8:], " "), last: line[7] == 'F'}
	if line[:6] == "stderr" {
		p.output = 1
	}
	return p, true
}

func (f *fields) unwrapDocker(line string) (p piece, wrapped bool) {
	f.reset()
	s := scanner{text: line, scratch: &f.scratch}
	hasStream := false
	for key, ok := s.first(); ok; key, ok = s.next() {
		switch value := s.scalar(); {
		case key == "log":
			p.text, p.last = strings.CutSuffix(value, "\n")
		case key == "stream":
			hasStream = true
			if value == "stderr" {
				p.output = 1
			}
		case key != "time" && key != "attrs": // a collector has written the line, and has joined its parts
			s.fail()
		}
	}
	if !s.complete() || !hasStream {
		return piece{text: line}, false
	}
	return p, true
}

// cutTimestamp removes a time in RFC 3339, and the space or tab after it.
func cutTimestamp(line string) string {
	const shape = "0000-00-00T00:00:00"
	if !hasShape(line, shape) {
		return line
	}
	for i := len(shape); i < len(line); i++ {
		if line[i] == ' ' || line[i] == '\t' {
			return line[i+1:]
		}
	}
	if strings.ContainsAny(line, ",;") { // a row of CSV
		return line
	}
	return ""
}
