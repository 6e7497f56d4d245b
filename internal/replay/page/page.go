// Package page writes the result of a replay as one HTML file that needs no network.
package page

import (
	"crypto/sha256"
	"embed"
	"encoding/base64"
	"fmt"
	"html/template"
	"io"
	"io/fs"
	"strings"

	"github.com/sluice-dev/sluice/internal/plot"
	"github.com/sluice-dev/sluice/internal/replay"
)

//go:embed page.html page.css page.js
var files embed.FS

// content is the input of the template. Only Style and Script bypass its escaping.
type content struct {
	*replay.Result
	Policy string // the Content-Security-Policy
	Style  template.CSS
	Script template.JS
}

// Write writes the page. Its Content-Security-Policy allows only its own style and script.
func Write(w io.Writer, r *replay.Result) error {
	page, err := template.New("page.html").Funcs(formats).ParseFS(files, "page.html")
	if err != nil {
		return fmt.Errorf("the template of the page: %w", err)
	}
	style := read(plot.Files, "base.css") + read(plot.Files, "plot.css") + read(files, "page.css")
	script := read(plot.Files, "plot.js") + read(files, "page.js")
	return page.Execute(w, content{
		Result: r, Style: template.CSS(style), Script: template.JS(script), //nolint:gosec // embedded files
		Policy: fmt.Sprintf("default-src 'none'; style-src %s; script-src %s; img-src data:; base-uri 'none'; form-action 'none'", hash(style), hash(script)),
	})
}

// read returns an embedded file with the line ends that a browser hashes, whichever git has written.
func read(from fs.FS, name string) string {
	text, err := fs.ReadFile(from, name)
	if err != nil {
		panic(err) // the compiler has checked the name
	}
	return strings.ReplaceAll(string(text), "\r\n", "\n")
}

// hash returns the source expression that allows an inline style or script.
func hash(text string) string {
	sum := sha256.Sum256([]byte(text))
	return "'sha256-" + base64.StdEncoding.EncodeToString(sum[:]) + "'"
}
