package nginxconf

import (
	"bytes"
	"regexp"

	"github.com/sluice-dev/sluice/internal/process/textfile"
)

var (
	// heading is what nginx -T prints before each file.
	heading = regexp.MustCompile(`(?m)^# configuration file (.+):[ \t]*\r?$`)

	// message is what nginx -T prints to its standard error, which people often save too.
	message = regexp.MustCompile(`(?m)^(nginx: |\d{4}/\d\d/\d\d \d\d:\d\d:\d\d \[).*$`)
)

// IsDump reports whether a text is the output of nginx -T.
func IsDump(text []byte) bool {
	first := heading.FindIndex(text)
	return first != nil && !bytes.Contains(message.ReplaceAll(text[:first[0]], nil), []byte(";"))
}

// split returns the files in the output of nginx -T. The first one is the main file.
func split(dump []byte) (files []textfile.File) {
	dump = message.ReplaceAll(dump, nil)
	headings := heading.FindAllSubmatchIndex(dump, -1)
	place := map[string]int{}
	for i, h := range headings {
		end := len(dump)
		if i+1 < len(headings) {
			end = headings[i+1][0]
		}
		path := string(dump[h[2]:h[3]])
		text := bytes.TrimPrefix(dump[h[1]:end], []byte("\n"))
		if _, known := place[path]; !known { // a file that was cut from such output still has its heading
			place[path] = len(files)
			files = append(files, textfile.File{Path: path})
		}
		f := &files[place[path]]
		f.Text = append(f.Text, text...)
	}
	return files
}
