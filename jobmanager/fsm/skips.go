package fsm

import (
	"fmt"
	"slices"

	"github.com/weirstream/weir/dataflow"
)

// This file records in the Raft log which input records users have told a source to skip, such as a record that makes
// the job fail on every restart.
//
// A skip belongs to the pipeline. It is active until a checkpoint has passed the record or a user cancels it, and then
// stays as history. The job also keeps an override for it, which applies whenever the input is read again.
//
// The command is idempotent. Skips and Overrides are replaced and never modified in place, because copies share them.

// SetSkip activates a skip. With Passed or Cancel, it ends the skip.
type SetSkip struct {
	Job    dataflow.JobID `json:"job"`
	Skip   dataflow.Skip  `json:"skip"`
	By     string         `json:"by,omitempty"`
	Passed bool           `json:"passed,omitempty"`
	Cancel bool           `json:"cancel,omitempty"`

	// Overrides are added to those of the job. If Skip is zero, the command adds no skip.
	Overrides []dataflow.Override `json:"overrides,omitempty"`
	// Blank has the ids of dead letters whose corrections are erased. Their records are skipped instead.
	Blank []string `json:"blank,omitempty"`
}

// WithOverrides returns all, followed by those of more that it lacks. It does not modify its arguments.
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

// Skipping returns the active skips. p may be nil.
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
		// Ended must not be 0, which means active.
		skips[i].Ended, skips[i].Canceled = max(at, 1), c.Cancel
	case ends || i >= 0 || c.Skip == dataflow.Skip{}: // already ended, already active, or no skip at all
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
