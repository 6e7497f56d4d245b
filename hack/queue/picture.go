package main

import (
	"bytes"
	"fmt"
	"slices"
	"time"
)

// pictured is the scenario of the picture.
const pictured = "long"

// The layout of the picture, in pixels.
const (
	margin, panelWidth, panelHeight = 20, 260, 120
	panelTop, pictureHeight         = 70, 270
)

// pictureStep is the time over which the picture averages.
const pictureStep = time.Second / 2

// layers are the clients of the pictured scenario, from the bottom. Colour-blind readers can tell the colours apart.
var layers = []struct{ client, label, colour string }{
	{modestName, "two modest clients", "#e69f00"},
	{"short", "greedy, short requests", "#56b4e9"},
	{"long", "greedy, long requests", "#0b5394"},
}

const idleColour = "#e6e8eb"

// picture returns an SVG image of how each real contender divided the workers over time.
func picture(results []*result) []byte {
	var panels []*result
	for _, name := range []string{maxconn, withoutWait, withWait} {
		if i := slices.IndexFunc(results, func(r *result) bool { return r.scenario.name == pictured && r.contender == name }); i >= 0 {
			panels = append(panels, results[i])
		}
	}
	var out bytes.Buffer
	width := margin + 3*(panelWidth+margin)
	fmt.Fprintf(&out, `<svg xmlns="http://www.w3.org/2000/svg" width="%d" height="%d" viewBox="0 0 %[1]d %[2]d" font-family="sans-serif" font-size="13" fill="#1f2328">`+"\n", width, pictureHeight)
	fmt.Fprintln(&out, `<rect width="100%" height="100%" rx="8" fill="#fff"/>`)
	fmt.Fprintf(&out, `<text x="%d" y="28" font-size="15">Who uses the %d workers of a backend, over %.0f seconds</text>`+"\n",
		margin, workers, (panels[0].to - panels[0].from).Seconds())
	for i, r := range panels {
		drawPanel(&out, r, margin+i*(panelWidth+margin))
	}
	legend := func(i int, label, colour string) {
		x := margin + i*200
		fmt.Fprintf(&out, `<rect x="%d" y="%d" width="12" height="12" fill="%s"/><text x="%d" y="%d">%s</text>`+"\n", x, pictureHeight-26, colour, x+18, pictureHeight-15, label)
	}
	for i, l := range layers {
		legend(i, l.label, l.colour)
	}
	legend(len(layers), "idle", idleColour)
	fmt.Fprintln(&out, "</svg>")
	return out.Bytes()
}

func drawPanel(out *bytes.Buffer, r *result, left int) {
	fmt.Fprintf(out, `<g transform="translate(%d %d)"><text y="-9" font-weight="bold">%s</text>`+"\n", left, panelTop, r.contender)
	fmt.Fprintf(out, `<rect width="%d" height="%d" fill="%s"/>`+"\n", panelWidth, panelHeight, idleColour)
	var clients []string
	for _, l := range layers {
		clients = append(clients, l.client)
	}
	steps := int((r.to - r.from) / pictureStep)
	for i, l := range slices.Backward(layers) { // each area includes those below, which then cover it
		fmt.Fprintf(out, `<path fill="%s" d="M0 %d`, l.colour, panelHeight)
		for step := range steps {
			from := r.from + time.Duration(step)*pictureStep
			fmt.Fprintf(out, "V%.0fH%d", panelHeight*(1-r.used(from, from+pictureStep, clients[:i+1]...)/100), panelWidth*(step+1)/steps)
		}
		fmt.Fprintf(out, `V%dz"/>`+"\n", panelHeight)
	}
	fmt.Fprintf(out, `<text y="%d">%.0f %% busy, %d modest requests denied</text><text y="%d">modest requests wait %d ms (p99)</text></g>`+"\n",
		panelHeight+18, r.busy(), r.denied, panelHeight+35, r.p99().Milliseconds())
}
