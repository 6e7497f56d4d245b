// Package plot has the style and the plots that the console and the page of a replay share.
package plot

import "embed"

// Files has base.css (colours, text and tables), plot.css and plot.js.
//
//go:embed base.css plot.css plot.js
var Files embed.FS
