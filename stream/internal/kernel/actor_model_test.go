package kernel

import (
	"fmt"
	"maps"
	"slices"

	"github.com/weirstream/weir/dataflow"
)

// An event tells an actor of the test what to do.
type event[K comparable] struct {
	Key  K
	Op   string // add, clear, set, unset, clearset, silent
	Name string
	At   int64
	N    int64
	Sub  string // key of a map entry
}

type flatActor[K comparable] struct {
	N     int64
	Hits  int32
	Param int64 `state:"-"`
}

type deepActor[K comparable] struct {
	N     int64
	Hits  int32
	Log   []int64
	Word  string
	Param int64 `state:"-"`
}

// A wordActor holds text and nothing that can be changed behind a pointer.
type wordActor[K comparable] struct {
	N     int64
	Word  string
	Param int64 `state:"-"`
}

type testActor[K comparable] interface {
	receive(r *Run, e *event[K])
	onTimer(r *Run, name string, at int64)
}

func (a *flatActor[K]) receive(r *Run, e *event[K]) {
	act(r, e, func(n int64) int64 { a.N += n; a.Hits++; return a.N }, a.Param)
}

func (a *flatActor[K]) onTimer(r *Run, name string, at int64) {
	k, _ := CurrentKey[K](&r.Core)
	Emit(r, fmt.Sprintf("%v timer %s %d n=%d", k, name, at, a.N))
	if name == "clear" {
		r.Clear()
	}
}

func (a *wordActor[K]) receive(r *Run, e *event[K]) {
	act(r, e, func(n int64) int64 { a.N += n; a.Word = fmt.Sprint("w", a.N%3); return a.N }, a.Param)
}

func (a *wordActor[K]) onTimer(r *Run, name string, at int64) {
	(&flatActor[K]{N: a.N}).onTimer(r, name, at)
}

func (a *deepActor[K]) receive(r *Run, e *event[K]) {
	act(r, e, func(n int64) int64 {
		a.N += n
		a.Log = append(a.Log, n)
		if len(a.Log) > 5 {
			a.Log[0] = 7 // in place: shared with nothing that is being encoded
			a.Log = a.Log[3:]
		}
		a.Word = fmt.Sprint(a.N)
		return a.N
	}, a.Param)
	sum := int64(0)
	for _, n := range a.Log {
		sum += n
	}
	_ = sum
}

func (a *deepActor[K]) onTimer(r *Run, name string, at int64) {
	k, _ := CurrentKey[K](&r.Core)
	if a.Word != "" && a.Word != fmt.Sprint(a.N) {
		Emit(r, "word and number differ")
	}
	Emit(r, fmt.Sprintf("%v timer %s %d n=%d", k, name, at, a.N))
	if name == "clear" {
		r.Clear()
	}
}

func act[K comparable](r *Run, e *event[K], add func(int64) int64, param int64) {
	k, ok := CurrentKey[K](&r.Core)
	if !ok || k != e.Key || param != 42 {
		Emit(r, fmt.Sprintf("key %v of row %v, param %d", k, e.Key, param))
	}
	switch e.Op {
	case "add":
		Emit(r, fmt.Sprintf("%v n=%d", e.Key, add(e.N)))
	case "silent":
		add(e.N)
	case "look": // changes nothing
	case "clear":
		r.Clear()
	case "clearset":
		r.Clear()
		r.SetTimer(e.Name, e.At)
	case "set":
		add(e.N)
		r.SetTimer(e.Name, e.At)
	case "unset":
		add(e.N)
		r.ClearTimer(e.Name)
	}
}

// model is the naive reference of an actor operator.
type model[K comparable] struct {
	n       map[K]int64
	timers  map[K]map[string]int64
	handles *handleModel[K] // nil: none
}

func newModel[K comparable]() *model[K] {
	return &model[K]{n: map[K]int64{}, timers: map[K]map[string]int64{}}
}

func (m *model[K]) clone() reference[event[K]] {
	c := &model[K]{n: maps.Clone(m.n), timers: map[K]map[string]int64{}, handles: m.handles.clone()}
	for k, t := range m.timers {
		c.timers[k] = maps.Clone(t)
	}
	return c
}

func (m *model[K]) at(now int64) { m.handles.at(now) }

func (m *model[K]) receive(e event[K], _ int64) (out []string) {
	if out, ok := m.handles.receive(e); ok {
		m.n[e.Key] += 0
		return out
	}
	if e.Op == "clear" || e.Op == "clearset" {
		m.handles.clear(e.Key)
		delete(m.n, e.Key)
		delete(m.timers, e.Key)
		if e.Op == "clear" {
			return nil
		}
		m.n[e.Key] = 0
	} else if e.Op == "look" {
		m.n[e.Key] += 0
	} else {
		m.n[e.Key] += e.N
	}
	switch e.Op {
	case "add":
		return []string{fmt.Sprintf("%v n=%d", e.Key, m.n[e.Key])}
	case "set", "clearset":
		if m.timers[e.Key] == nil {
			m.timers[e.Key] = map[string]int64{}
		}
		m.timers[e.Key][e.Name] = e.At
	case "unset":
		delete(m.timers[e.Key], e.Name)
	}
	return nil
}

func (m *model[K]) advance(wm int64) (out []string) {
	for k, ts := range m.timers {
		names := slices.Sorted(maps.Keys(ts))
		slices.SortStableFunc(names, func(a, b string) int { return int(ts[a] - ts[b]) })
		for _, name := range names {
			at, ok := ts[name]
			if !ok || at > wm {
				continue
			}
			delete(ts, name)
			out = append(out, fmt.Sprintf("%v timer %s %d n=%d", k, name, at, m.n[k]))
			if name == "clear" {
				m.handles.clear(k)
				delete(m.n, k)
				clear(ts)
			}
		}
	}
	return out
}

func (m *model[K]) next() int64 {
	at := int64(dataflow.MaxTime)
	for _, ts := range m.timers {
		for _, t := range ts {
			at = min(at, t)
		}
	}
	return at
}
