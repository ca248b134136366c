package model

import (
	"cmp"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/duration"
)

// Autoscale lets the job manager choose the default parallelism of a job. A zero field means its default.
type Autoscale struct {
	Min    int           `json:"min,omitempty"`    // 1
	Max    int           `json:"max,omitempty"`    // the number of key groups, which it never exceeds
	Window time.Duration `json:"window,omitempty"` // the time over which the load is averaged; 30s
}

// minWindow holds a few reports, which come once a second.
const minWindow = 2 * time.Second

// Validate reports a fault of a, which may be nil.
func (a *Autoscale) Validate() error {
	switch {
	case a == nil:
	case a.Min < 0 || a.Max < 0 || a.Max > 0 && a.Max < a.Min:
		return fmt.Errorf("autoscaling from %d to %d: want positive bounds, the lower one first", a.Min, a.Max)
	case max(a.Min, a.Max) > dataflow.MaxKeyGroups:
		return fmt.Errorf("autoscaling with a bound of %d: want at most %d", max(a.Min, a.Max), dataflow.MaxKeyGroups)
	case a.Window != 0 && (a.Window < minWindow || a.Window > time.Hour):
		return fmt.Errorf("autoscaling with a window of %v: want %v to 1h", a.Window, minWindow)
	}
	return nil
}

// CheckKeyGroups refuses a lower bound that a job with n key groups cannot reach. a may be nil.
func (a *Autoscale) CheckKeyGroups(n int) error {
	if a != nil && a.Min > n {
		return fmt.Errorf("parallelism %v starts above the job's %d key groups: reduce the lower bound", a, n)
	}
	return nil
}

// Clamp returns the nearest parallelism within the bounds. If a is nil, there are none.
func (a *Autoscale) Clamp(parallelism int) int {
	if a == nil {
		return parallelism
	}
	return max(1, a.Min, min(parallelism, cmp.Or(a.Max, parallelism)))
}

// String returns the form that ParseAutoscale reads.
func (a Autoscale) String() string {
	text := "auto"
	if a.Min > 0 || a.Max > 0 {
		text += fmt.Sprintf(":%d-", max(1, a.Min))
	}
	if a.Max > 0 {
		text += strconv.Itoa(a.Max)
	}
	if a.Window != 0 {
		text += ":" + a.Window.String()
	}
	return text
}

var errParallelism = errors.New("want a number, auto, auto:MIN-MAX or auto:MIN-MAX:WINDOW, such as auto:2-8:1m")

// ParseAutoscale reads auto[:MIN-[MAX]][:WINDOW].
func ParseAutoscale(text string) (*Autoscale, error) {
	parts := strings.Split(text, ":")
	a, valid, rest := new(Autoscale), parts[0] == "auto", parts[1:]
	if !valid && strings.EqualFold(parts[0], "auto") {
		return nil, errors.New("write auto in lower case")
	}
	bound := func(text string) int {
		n, err := strconv.Atoi(text)
		valid = valid && err == nil && n > 0
		return n
	}
	if len(rest) > 0 && strings.Contains(rest[0], "-") {
		low, high, _ := strings.Cut(rest[0], "-")
		a.Min, rest = bound(low), rest[1:]
		if high != "" {
			a.Max = bound(high)
		}
	}
	if len(rest) > 0 {
		window, err := duration.Parse(rest[0])
		a.Window, valid = window, valid && err == nil && window > 0 && len(rest) == 1
	}
	if !valid {
		return nil, errParallelism
	}
	return a, a.Validate()
}

// A ParallelismFlag is a command-line value that sets either a fixed parallelism or autoscaling.
type ParallelismFlag struct {
	Fixed *int
	Auto  **Autoscale
}

// Set sets one of the two, and clears the other.
func (f ParallelismFlag) Set(text string) error {
	n, err := strconv.ParseInt(text, 0, 0)
	*f.Fixed, *f.Auto = int(n), nil
	if err != nil {
		*f.Auto, err = ParseAutoscale(text)
	}
	return err
}

// String returns the form that Set reads.
func (f ParallelismFlag) String() string {
	switch {
	case f.Fixed == nil: // package flag prints the zero value
		return ""
	case *f.Auto != nil:
		return (*f.Auto).String()
	}
	return strconv.Itoa(*f.Fixed)
}

// Type names the value in a help text.
func (ParallelismFlag) Type() string { return "parallelism" }

// Scaling is the autoscaler's verdict on a running job. It is zero unless the job is overloaded and cannot scale up.
type Scaling struct {
	Limit string `json:"limit,omitempty"`        // why it does not scale up
	Slots int    `json:"slots_wanted,omitempty"` // what it would use, if the limit is the cluster's slots
}
