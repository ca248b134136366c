package project

import (
	"fmt"
	"io"

	"github.com/weirstream/weir/api"
)

// printCost prints nothing for a project whose stores charge nothing.
func printCost(w io.Writer, p *api.ProjectCost) {
	if p == nil {
		return
	}
	row := func(name, interval string, c api.Cost) {
		measured := "-"
		if c.Measured != nil {
			measured = fmt.Sprintf("$%.2f", *c.Measured)
		}
		fmt.Fprintf(w, "%s\t%s\t$%.2f\t$%.2f\t%s\n", name, interval, c.Idle, c.Busy, measured)
	}
	fmt.Fprintln(w, "\nObject store requests a month, at S3's prices:")
	fmt.Fprintln(w, "JOB\tCHECKPOINTS\tIF IDLE\tIF BUSY\tMEASURED")
	for _, j := range p.Jobs {
		if j.Interval < 0 {
			row(j.Job, "on demand", j.Cost)
		} else {
			row(j.Job, "every "+j.Interval.String(), j.Cost)
		}
	}
	row("total", "", p.Total)
}
