package web

import (
	"cmp"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"time"

	"github.com/google/pprof/profile"

	"github.com/weirstream/weir/api"
)

const (
	defaultFlameSeconds = 5
	maxFlameSeconds     = 60
	// A frame is left out if it has less than this part of the time.
	narrowestFrame = 1000
)

func (s *server) flameGraph(r *http.Request, req api.FlameGraphRequest) (api.FlameGraph, error) {
	if err := inRange("seconds", req.Seconds, maxFlameSeconds); err != nil {
		return api.FlameGraph{}, err
	}
	all, err := s.profile(r, api.ProfileRequest{Kinds: []string{"cpu"}, Duration: time.Duration(cmp.Or(req.Seconds, defaultFlameSeconds)) * time.Second})
	if err != nil {
		return api.FlameGraph{}, err
	}
	return flameGraphOf(all), nil
}

// flameGraphOf merges the CPU profiles of some nodes.
func flameGraphOf(all api.Profiles) (g api.FlameGraph) {
	root := new(callTree)
	for _, n := range all.Nodes {
		problem := n.Error
		if data := n.Profiles["cpu"]; len(data) > 0 {
			g.Shared = g.Shared || n.Shared
			if p, err := profile.ParseData(data); err != nil {
				problem = "its profile cannot be read: " + err.Error()
			} else {
				root.addProfile(p)
			}
		}
		if problem != "" {
			g.Problems = append(g.Problems, fmt.Sprintf("node %s: %s", n.Node, problem))
		}
	}
	g.Frames = root.appendFrames(nil, "all", 0, root.nanos/narrowestFrame)
	return g
}

// A callTree has the CPU time of a function, and the trees of those that it calls.
type callTree struct {
	nanos int64
	calls map[string]*callTree
}

func (t *callTree) addProfile(p *profile.Profile) {
	value := slices.IndexFunc(p.SampleType, func(v *profile.ValueType) bool { return v.Unit == "nanoseconds" })
	if value < 0 {
		return
	}
	for _, sample := range p.Sample {
		at, nanos := t, sample.Value[value]
		at.nanos += nanos
		for _, l := range slices.Backward(sample.Location) { // both lists begin with the innermost call
			if len(l.Line) == 0 {
				at = at.call("[unknown]", nanos)
			}
			for _, line := range slices.Backward(l.Line) {
				at = at.call(line.Function.Name, nanos)
			}
		}
	}
}

// call adds time to a function that t calls, and returns its tree.
func (t *callTree) call(function string, nanos int64) *callTree {
	if t.calls == nil {
		t.calls = map[string]*callTree{}
	}
	if t.calls[function] == nil {
		t.calls[function] = new(callTree)
	}
	t.calls[function].nanos += nanos
	return t.calls[function]
}

func (t *callTree) appendFrames(to []api.Frame, function string, depth int, least int64) []api.Frame {
	to = append(to, api.Frame{Function: function, Depth: depth, Nanos: t.nanos})
	for _, name := range slices.Sorted(maps.Keys(t.calls)) {
		if called := t.calls[name]; called.nanos >= least {
			to = called.appendFrames(to, name, depth+1, least)
		}
	}
	return to
}
