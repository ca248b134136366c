package minicluster

import (
	"fmt"
	"slices"

	"github.com/weirstream/weir/actors/subtask"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/control"
	decide "github.com/weirstream/weir/taskmanager/attempt"
)

// poise says, some time, that a head start is ready for rows.
func (a *attempt) poise() {
	eager := slices.DeleteFunc(slices.Clone(a.deploy.Subtasks), func(s dataflow.SubtaskID) bool { return s.Chain == secondSource && a.s.shape.solo })
	a.nodes[0].background("poise", func() { a.inbox = append(a.inbox, decide.Poised{Eager: eager}) })
}

// found gives the files of a Cut the copies on this worker's disk.
func (a *attempt) found(ev *decide.Event) {
	m, _ := (*ev).(decide.Message)
	cut, ok := m.Message.(control.Cut)
	if !ok {
		return
	}
	cut.Part = cut.Part.Clone()
	for i, f := range cut.Part.Files {
		cut.Part.Files[i].Local = ""
		if _, here := a.w.files[fileName(f)]; here {
			cut.Part.Files[i].Local = fileName(f)
		}
	}
	*ev = decide.Message{Message: cut}
}

// runAhead opens a subtask without its sinks and lets it run.
func (a *attempt) runAhead(e decide.StartStandby) {
	n := a.nodes[slices.IndexFunc(a.nodes, func(n *node) bool { return n.id == e.Subtask })]
	if !n.bring(e.Epoch, e.Parts) {
		a.openAhead(n, e.Epoch, e.Parts)
	}
}

func (a *attempt) openAhead(n *node, from dataflow.Epoch, parts []dataflow.Part) {
	n.ahead = true
	n.opens(func() error {
		if err := n.open(from, parts); err != nil {
			return err
		}
		a.s.stats.RanAhead++
		n.running, n.ready = true, true
		n.m.StartStandby()
		if a.s.without == SinksWait {
			n.whole(func() { n.attach(parts, n.start) })
		}
		return nil
	})
}

// confirm opens what is not open yet, from all parts of a checkpoint.
func (a *attempt) confirm(d control.Deploy) {
	a.deploy.Restored = d.Restored
	for _, n := range a.nodes {
		ready := func() { a.inbox = append(a.inbox, decide.Ready{Subtask: n.id}) }
		switch n.bring(d.Restored, d.Parts); {
		case !n.ahead:
			n.opens(func() error {
				err := n.open(d.Restored, d.Parts)
				if err == nil {
					ready()
				}
				return err
			})
		case a.s.without == SinksWait:
			n.whole(ready)
		default:
			n.whole(func() { n.attach(d.Parts, ready) })
		}
	}
}

// attach opens the sinks of a subtask that runs ahead, and tells its store where the files lie.
func (n *node) attach(parts []dataflow.Part, then func()) {
	n.opens(func() error {
		cfg, err := subtask.Restore(&n.at.deploy.Plan, n.id, parts)
		for i := range cfg.Ops {
			if err == nil && n.isSink(&cfg.Ops[i]) {
				err = n.openOp(&cfg.Ops[i], false)
			}
		}
		if err != nil {
			return err
		}
		n.answers = append(n.answers, func() {
			n.m.Attach(cfg.Ops)
			if n.store != nil {
				n.store.placed(parts)
			}
			then()
		})
		return nil
	})
}

// opens opens something in the background.
func (n *node) opens(f func() error) {
	n.background("open", func() {
		if err := f(); err != nil {
			n.at.fail(n.id, fmt.Errorf("open: %w", err))
		}
	})
}

func (n *node) isSink(op *subtask.Op) bool {
	return n.at.deploy.Plan.Graph.Operator(op.Name).Kind == dataflow.KindSink
}

// placed gives files the objects that parts name for them.
func (st *store) placed(parts []dataflow.Part) {
	for _, p := range parts {
		for _, f := range p.Files {
			for i := range st.chain {
				if mine := &st.chain[i].ref; mine.Object == "" && fileName(*mine) == fileName(f) {
					mine.Object, mine.Offset = f.Object, f.Offset
				}
			}
		}
	}
}
