package jobmanager

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/jobmanager/fsm"
)

// This file implements `weir why`, which explains in sentences what an operator of a job is waiting for: a slow
// operator, an external system, a commit, backpressure, a checkpoint barrier, or a watermark that some split holds
// back.
//
// The answer derives only from the job's status and its subtasks' last reports, and changes nothing. If the job is not
// running or its reports are outdated, it says only that. It never quotes keys, which are users' data: HotKeys does.

// Why explains what an operator of a job is waiting for, one cause per sentence.
func (m *Manager) Why(job string, operator dataflow.OperatorID) ([]string, error) {
	j, err := m.jobWith(job, operator)
	if err != nil {
		return nil, err
	}
	return explain(&j, m.SubtasksOf(j.ID), operator), nil
}

// WhyRedacted is like Why, but passes every text that the job or a connector wrote through hide.
func (m *Manager) WhyRedacted(job string, operator dataflow.OperatorID, hide func(string) string) ([]string, error) {
	j, err := m.jobWith(job, operator)
	if err != nil {
		return nil, err
	}
	subtasks := m.SubtasksOf(j.ID)
	Redact(&j, subtasks, hide)
	return explain(&j, subtasks, operator), nil
}

// Redact passes the texts that Why would quote through hide.
func Redact(j *Info, subtasks []SubtaskInfo, hide func(string) string) {
	texts := []*string{&j.Reason, &j.Trouble, &j.Scaling.Limit}
	for i := range j.Edges {
		texts = append(texts, &j.Edges[i].WaitsFor)
	}
	for i := range subtasks {
		texts = append(texts, &subtasks[i].Outside)
	}
	for _, text := range texts {
		if *text != "" {
			*text = hide(*text)
		}
	}
}

// HotKeys returns a sentence for each subtask of an operator that gets most of its rows with one key. The sentences
// contain users' data.
func (m *Manager) HotKeys(job string, operator dataflow.OperatorID) ([]string, error) {
	j, err := m.jobWith(job, operator)
	if err != nil {
		return nil, err
	}
	return hotKeys(m.SubtasksOf(j.ID), operator), nil
}

func hotKeys(all []SubtaskInfo, operator dataflow.OperatorID) (out []string) {
	for _, s := range all {
		if s.Operator == operator && s.HotShare > 0 {
			out = append(out, fmt.Sprintf("%s gets %.0f %% of its rows with the key %s", s.name(), s.HotShare*100, ShortKey(s.HotKey)))
		}
	}
	return out
}

// ShortKey truncates a key to fit on a line.
func ShortKey(key string) string {
	const most = 80
	r := []rune(key)
	if len(r) > most {
		return fmt.Sprintf("%s… (%d letters)", string(r[:most]), len(r))
	}
	return key
}

// jobWith returns a job that has an operator of that name.
func (m *Manager) jobWith(job string, operator dataflow.OperatorID) (Info, error) {
	j, err := m.Job(job)
	if err != nil {
		return j, err
	}
	if !slices.ContainsFunc(j.Plan.Graph.Operators, func(o dataflow.Operator) bool { return o.Name == operator }) {
		var names []string
		for _, o := range j.Plan.Graph.Operators {
			names = append(names, string(o.Name))
		}
		return j, notFound("%s has no operator %q: it has %s", j.Pipeline, operator, strings.Join(names, ", "))
	}
	return j, nil
}

// explain returns the sentences of Why. Those of first come first, if the job is running.
func explain(j *Info, all []SubtaskInfo, operator dataflow.OperatorID, first ...string) (out []string) {
	add := func(format string, args ...any) { out = append(out, fmt.Sprintf(format, args...)) }
	if j.Phase == fsm.Finished { // its Reason is a failure that it has recovered from
		return []string{"the job is finished"}
	}
	if j.Phase != fsm.Running && j.Phase != fsm.Stopping {
		line, stack, _ := strings.Cut(j.Reason, "\n")
		if stack != "" {
			line += "; weir info has the rest"
		}
		add("the job is %s%s%s", j.Phase, prefixed(": ", j.Progress), prefixed(": ", line))
		return out
	}
	if j.Hints.Outdated { // the subtasks' last reports no longer apply
		line, _, _ := strings.Cut(j.Trouble, "\n")
		return []string{line}
	}
	out = first
	bottleneck := explainBottleneck(j, all, operator)
	if bottleneck != "" {
		add("%s", bottleneck)
	}
	if j.Scaling.Limit != "" {
		add("the job does not scale up: %s", j.Scaling.Limit)
	}
	var own []SubtaskInfo
	waits := false
	for _, s := range all {
		if s.Operator == operator {
			own = append(own, s)
		}
		if s.Outside != "" {
			waits = true
			add("%s waits: %s", subtaskName(j, s.Operator, s.Subtask), s.Outside)
		}
	}
	switch {
	case j.Trouble == "", waits && j.Hints.OfSources: // there is none, or the sentences above have said it
	case j.Hints.OfCommits:
		add("output waits to be committed: %s", j.Trouble)
	default:
		add("%s", j.Trouble)
	}
	out = append(out, j.Hints.Waits...)
	if j.Trouble == "" && j.Hints.Waits == nil && len(j.Hints.NextRound) > 0 {
		add("the job reads the new versions of its shared tables with its next checkpoint")
	}
	if len(own) == 0 {
		add("%s has not reported since the job's last restart", operator)
		return out
	}
	s := slices.MaxFunc(own, func(a, b SubtaskInfo) int { return cmp.Compare(a.Busy, b.Busy) })
	if s.Busy >= busyShare && bottleneck == "" {
		add("%s is busy %.0f %% of the time%s: weir rescale can spread its keys over more subtasks",
			subtaskName(j, s.Operator, s.Subtask), s.Busy*100, prefixed(" on ", s.Node))
	}
	s = slices.MaxFunc(own, func(a, b SubtaskInfo) int { return cmp.Compare(a.HotShare, b.HotShare) })
	if s.HotShare > 0 {
		add("%s gets %.0f %% of its rows with one key, which more subtasks cannot share",
			subtaskName(j, s.Operator, s.Subtask), s.HotShare*100)
	}
	s = slices.MaxFunc(own, func(a, b SubtaskInfo) int { return cmp.Compare(a.Held, b.Held) })
	if s.Held >= busyShare && !hasKind(j, operator, dataflow.KindSink) && bottleneck == "" {
		add("%s is backpressured %.0f %% of the time%s",
			subtaskName(j, s.Operator, s.Subtask), s.Held*100, prefixed(": it waits for ", joinNames(j.Slowest)))
	}
	for _, e := range j.Edges {
		if e.WaitsFor != "" {
			add("%d rows on the way from %s to %s wait for %s", e.Waiting, e.From, e.To, e.WaitsFor)
		}
	}
	i := slices.IndexFunc(own, func(s SubtaskInfo) bool { return s.Early })
	if i >= 0 {
		add("%s is paused by watermark alignment until slower sources have caught up in event time",
			subtaskName(j, own[i].Subtask.Chain, own[i].Subtask))
	}
	for _, s := range own {
		if s.Awaits != "" {
			add("%s is aligning a checkpoint and waits for the barrier from %s",
				subtaskName(j, s.Operator, s.Subtask), s.Awaits)
			break
		}
	}
	s = slices.MinFunc(own, func(a, b SubtaskInfo) int { return cmp.Compare(a.Watermark, b.Watermark) })
	if s.Timer != 0 && s.Watermark < s.Timer {
		add("%s has its next window or timer due at %s or soon after, and its watermark is %s%s",
			subtaskName(j, s.Operator, s.Subtask), formatEventTime(s.Timer), formatEventTime(s.Watermark),
			prefixed(", held back by ", describeHolders(j, s, all)))
	}
	out = append(out, explainCounts(own)...)
	if !waits && own[0].Lag == 0 && !slices.ContainsFunc(own, func(s SubtaskInfo) bool { return s.Lag != 0 }) {
		add("%s has read all that there is", operator)
	}
	if len(out) == 0 {
		add("nothing holds %s back: it processes rows as they arrive", operator)
	}
	return out
}

// busyShare is the share of its time from which a subtask counts as busy or backpressured.
const busyShare = 0.5

func (s *SubtaskInfo) name() string { return fmt.Sprintf("%s/%d", s.Operator, s.Subtask.Index) }

// subtaskName returns the name of one subtask of an operator in a sentence.
func subtaskName(i *Info, op dataflow.OperatorID, s dataflow.SubtaskID) string {
	if !i.Hints.OfSteps {
		return fmt.Sprintf("%s/%d", op, s.Index)
	}
	o := i.Plan.Graph.Operator(op)
	if o != nil && o.Parallelism == 1 {
		return string(op)
	}
	return fmt.Sprintf("subtask %d of %s", s.Index, op)
}

// watermarkHolders follows the inputs that hold the watermark of s back upstream, up to the split that is the cause.
// source and split are empty if the trail ends earlier.
func watermarkHolders(
	j *Info, s SubtaskInfo, all []SubtaskInfo,
) (subtasks []string, source dataflow.OperatorID, split string) {
	for by := cmp.Or(s.HeldBy, inputWithoutWatermark(j, s, all)); by != "" && len(subtasks) <= len(all); by = s.HeldBy {
		if hasKind(j, s.Subtask.Chain, dataflow.KindSource) {
			return subtasks, s.Subtask.Chain, by
		}
		subtasks = append(subtasks, by)
		from := Sender(all, by)
		if from == nil {
			break
		}
		s = *from
	}
	return subtasks, "", ""
}

// Sender returns the report of the operator behind an input that a report names, or nil. The name has the index of the
// subtask only if there are several.
func Sender(all []SubtaskInfo, input string) *SubtaskInfo {
	i := slices.IndexFunc(all, func(s SubtaskInfo) bool { return s.name() == input || string(s.Operator) == input })
	if i < 0 {
		return nil
	}
	return &all[i]
}

func describeHolders(j *Info, s SubtaskInfo, all []SubtaskInfo) string {
	path, source, split := watermarkHolders(j, s, all)
	if source != "" {
		path = append(path, "split "+split)
	}
	return strings.Join(path, ", which is held back by ")
}

func hasKind(i *Info, op dataflow.OperatorID, kind dataflow.OpKind) bool {
	return slices.ContainsFunc(i.Plan.Graph.Operators, func(o dataflow.Operator) bool { return o.Name == op && o.Kind == kind })
}

// inputWithoutWatermark names a subtask upstream of s that has no watermark yet because something holds it back, or
// returns "".
func inputWithoutWatermark(j *Info, s SubtaskInfo, all []SubtaskInfo) string {
	for _, e := range j.Plan.Graph.Edges {
		for _, o := range all {
			if e.To == s.Operator && e.From == o.Operator && o.Watermark == dataflow.MinTime && o.HeldBy != "" {
				return o.Subtask.String()
			}
		}
	}
	return ""
}

func formatEventTime(t int64) string {
	switch t {
	case dataflow.MinTime:
		return "not known"
	case dataflow.MaxTime:
		return "at its end"
	}
	return time.UnixMicro(t).UTC().Format("2006-01-02T15:04:05.999Z")
}

// prefixed returns text with a prefix, or "" if text is empty.
func prefixed(word, text string) string {
	if text == "" {
		return ""
	}
	return word + text
}

func joinNames(ops []dataflow.OperatorID) string {
	var out []string
	for _, o := range ops {
		out = append(out, string(o))
	}
	return strings.Join(out, ", ")
}
