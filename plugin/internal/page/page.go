// Package page writes the result of a replay or a suggestion as one HTML file that needs no network.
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

	"github.com/sluice-dev/sluice/internal/format/plot"
	"github.com/sluice-dev/sluice/internal/replay"
	"github.com/sluice-dev/sluice/plugin/internal/suggest"
)

//go:embed *.html *.js page.css
var files embed.FS

// Page is a result that is ready to be written.
type Page struct {
	name   string // of the template and the script, without the extension
	result any
}

// Replay returns the page of a replay.
func Replay(r *replay.Result) Page { return Page{"replay", r} }

// Suggestion returns the page of a suggested policy.
func Suggestion(r *suggest.Result) Page { return Page{"suggest", r} }

// content is the input of frame.html. Only Style and Script bypass its escaping.
type content struct {
	Result any
	Policy string // the Content-Security-Policy
	Style  template.CSS
	Script template.JS
}

// Write writes the page. Its Content-Security-Policy allows only its own style and script.
func (p Page) Write(w io.Writer) error {
	page, err := template.New("frame.html").Funcs(formats).ParseFS(files, "frame.html", p.name+".html")
	if err != nil {
		return fmt.Errorf("the template of the page: %w", err)
	}
	style := read(plot.Files, "base.css") + read(plot.Files, "plot.css") + read(files, "page.css")
	script := read(plot.Files, "plot.js") + read(files, p.name+".js")
	return page.Execute(w, content{
		Result: p.result, Style: template.CSS(style), Script: template.JS(script), //nolint:gosec // embedded files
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
