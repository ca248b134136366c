package fsm

import (
	"fmt"
	"slices"

	"github.com/weirstream/weir/dataflow"
)

// SetSkip puts a skip in force, or ends it.
type SetSkip struct {
	Job    dataflow.JobID `json:"job"`
	Skip   dataflow.Skip  `json:"skip"`
	By     string         `json:"by,omitempty"`
	Passed bool           `json:"passed,omitempty"`
	Cancel bool           `json:"cancel,omitempty"`

	// Overrides are added to those of the job. If Skip is zero, that is all.
	Overrides []dataflow.Override `json:"overrides,omitempty" since:"16"`
	// Blank has the ids of dead letters whose corrected records become skipped ones.
	Blank []string `json:"blank,omitempty" since:"18"`
}

// WithOverrides returns some overrides followed by those of more that they lack. It does not change them.
func WithOverrides(all []dataflow.Override, more ...dataflow.Override) []dataflow.Override {
	for _, o := range more {
		if !slices.ContainsFunc(all, func(x dataflow.Override) bool { return x.Skip == o.Skip && x.Letter == o.Letter }) {
			all = append(slices.Clip(all), o)
		}
	}
	return all
}

// MaxSkips is how many skips a pipeline keeps. The oldest that has ended makes room for a new one.
const MaxSkips = 100

// Skipping returns the skips that are in force. p may be nil.
func (p *Pipeline) Skipping() (all []dataflow.Skip) {
	if p == nil {
		return nil
	}
	for _, s := range p.Skips {
		if s.Ended == 0 {
			all = append(all, s.Skip)
		}
	}
	return all
}

// setSkip may be applied again.
func (m *Machine) setSkip(at int64, c *SetSkip) Result {
	j := m.s.Jobs[c.Job]
	if j == nil {
		return Result{Err: fmt.Errorf("there is no job %s", c.Job)}
	}
	p := m.s.Pipelines[j.Pipeline]
	skips := slices.Clone(p.Skips)
	i := slices.IndexFunc(skips, func(s Skip) bool { return s.Skip == c.Skip && s.Ended == 0 })
	switch ends := c.Passed || c.Cancel; {
	case ends && i >= 0:
		skips[i].Ended, skips[i].Canceled = max(at, 1), c.Cancel
	case ends || i >= 0 || c.Skip == dataflow.Skip{}:
	default:
		if len(skips) >= MaxSkips {
			oldest := slices.IndexFunc(skips, func(s Skip) bool { return s.Ended != 0 })
			if oldest < 0 {
				return Result{Err: fmt.Errorf("pipeline %q already has %d records to skip, which is the limit: let the job send bad records to a dead-letter queue", p.Name, MaxSkips)}
			}
			skips = slices.Delete(skips, oldest, oldest+1)
		}
		skips = append(skips, Skip{Skip: c.Skip, Job: c.Job, By: c.By, At: at})
	}
	p.Skips = skips
	j.Overrides = WithOverrides(j.Overrides, c.Overrides...)
	j.Overrides = slices.DeleteFunc(slices.Clone(j.Overrides), func(o dataflow.Override) bool {
		return c.Cancel && o.Skip == c.Skip && o.Letter == ""
	})
	for i := range j.Overrides {
		o := &j.Overrides[i]
		if slices.Contains(c.Blank, o.Letter) {
			o.Record, o.Patch = "", false
		}
	}
	return Result{}
}
