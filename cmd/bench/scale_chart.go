package main

import (
	"fmt"
	"math"
	"slices"
	"strings"
)

// The chart is an SVG image. These are the edges of its plot, which has the legend on its right.
const plotLeft, plotRight, plotTop, plotBottom = 50.0, 460.0, 50.0, 300.0

// curveColors can be told apart with any common color blindness. The first is that of the ideal.
var curveColors = []string{"#999999", "#cc79a7", "#56b4e9", "#0072b2", "#d55e00", "#009e73"}

// A curve has a capacity for each size of the cluster, as a multiple of that of the first size.
type curve struct {
	legend  string
	factors []float64
}

// curves projects the capacities: with a machine for each node, the busiest node would limit the rate. An operation
// whose processor time is unknown has no curve.
func (costs scaleCosts) curves(sizes []int) []curve {
	ideal := curve{legend: "in proportion to the nodes"}
	for _, size := range sizes {
		ideal.factors = append(ideal.factors, float64(size)/float64(sizes[0]))
	}
	all := []curve{ideal}
	for _, op := range operations {
		c := curve{legend: op.legend}
		for _, work := range costs[op.name] {
			if micros := work.busiest(); micros > 0 {
				c.factors = append(c.factors, costs[op.name][0].busiest()/micros)
			}
		}
		if op.legend != "" && len(c.factors) == len(sizes) {
			all = append(all, c)
		}
	}
	return all
}

func (costs scaleCosts) chart(sizes []int) string {
	curves, highest := costs.curves(sizes), 1.0
	for _, c := range curves {
		highest = max(highest, math.Ceil(slices.Max(c.factors)))
	}
	x := func(size int) float64 {
		return plotLeft + (plotRight-plotLeft)*float64(size)/float64(slices.Max(sizes))
	}
	y := func(factor float64) float64 { return plotBottom - (plotBottom-plotTop)*factor/highest }

	var svg drawing
	svg.add(`<svg xmlns="http://www.w3.org/2000/svg" width="720" height="340" font-family="sans-serif" font-size="13">`)
	svg.add(`<rect width="100%%" height="100%%" fill="white"/>`)
	svg.text(plotLeft, plotTop/2, "start",
		fmt.Sprintf("Projection: capacity with a machine for each node, as a multiple of that of %d nodes", sizes[0]))
	for factor := 0.0; factor <= highest; factor += math.Ceil(highest / 8) {
		svg.line(plotLeft, y(factor), plotRight, y(factor), "#eeeeee")
		svg.text(plotLeft-10, y(factor), "end", fmt.Sprint(factor))
	}
	for _, size := range sizes {
		svg.text(x(size), plotBottom+18, "middle", fmt.Sprint(size, " nodes"))
	}
	for i, c := range curves {
		color := curveColors[i%len(curveColors)]
		for n, factor := range c.factors {
			svg.add(`<circle cx="%.0f" cy="%.0f" r="3" fill="%s"/>`, x(sizes[n]), y(factor), color)
			if n > 0 {
				svg.line(x(sizes[n-1]), y(c.factors[n-1]), x(sizes[n]), y(factor), color)
			}
		}
		row := plotTop + 24*float64(i)
		svg.line(plotRight+20, row, plotRight+40, row, color)
		svg.text(plotRight+46, row, "start", c.legend)
	}
	svg.add("</svg>")
	return svg.String()
}

// A drawing has an element in each line.
type drawing struct{ strings.Builder }

func (d *drawing) add(format string, args ...any) { fmt.Fprintf(d, format+"\n", args...) }

func (d *drawing) line(x1, y1, x2, y2 float64, color string) {
	d.add(`<line x1="%.0f" y1="%.0f" x2="%.0f" y2="%.0f" stroke="%s" stroke-width="2"/>`, x1, y1, x2, y2, color)
}

func (d *drawing) text(x, y float64, anchor, text string) {
	d.add(`<text x="%.0f" y="%.0f" dy="4" text-anchor="%s">%s</text>`, x, y, anchor, text)
}
