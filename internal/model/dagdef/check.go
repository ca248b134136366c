package dagdef

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/weirstream/weir/dataflow"
)

// triggers are all there are.
var triggers = []Trigger{AllSucceeded, AllFailed, AllDone, AllSkipped, OneSucceeded, OneFailed, OneDone, NoneFailed, NoneSkipped, OneOfAll, AllDoneOne, Always, AfterSetup}

var goodName = regexp.MustCompile(`^[A-Za-z0-9_][A-Za-z0-9_.-]*$`)

// most is how many tasks a DAG may have.
const most = 5000

// A TaskError is what is wrong with a task.
type TaskError struct {
	Task string
	Part string // the setting that is wrong, "" for the whole
	Text string
}

func (e *TaskError) Error() string { return fmt.Sprintf("task %s: %s", e.Task, e.Text) }

// Check finds what cannot be in a DAG, and puts each task behind those that it waits for.
func (d *DAG) Check() error {
	if !d.allowsName(d.Name) {
		return fmt.Errorf("the DAG is named %q: use letters, digits, _, - and dots", d.Name)
	}
	if len(d.Tasks) == 0 && d.SDK == nil {
		return fmt.Errorf("%s has no tasks", d.Name)
	}
	if len(d.Tasks) > most {
		return fmt.Errorf("%s has %d tasks, and the limit is %d: use several DAGs, or map", d.Name, len(d.Tasks), most)
	}
	if err := d.checkSettings(); err != nil {
		return fmt.Errorf("%s: %w", d.Name, err)
	}
	names := make([]string, len(d.Tasks))
	for i, t := range d.Tasks {
		names[i] = t.Name
	}
	for i, t := range d.Tasks {
		no := func(part, format string, args ...any) error {
			return &TaskError{t.Name, part, fmt.Sprintf(format, args...)}
		}
		switch {
		case !d.allowsName(t.Name):
			return no("", "it is named %q: use letters, digits, _, - and dots", t.Name)
		case slices.Index(names, t.Name) != i:
			return no("", "there are two of that name")
		case t.When != "" && !slices.Contains(triggers, t.When):
			return no("when", "it begins when %q: there are %v", t.When, triggers)
		case len(t.Map) > 0 && t.Process == nil:
			return no("map", "only tasks with a process are mapped")
		case len(t.Map) > 0 && !t.mapsOverList():
			return no("map", "it maps over %.100s: want a list, or the name of a task that it waits for", t.Map)
		case t.Process != nil && (t.Job != nil || t.Wait != nil) || t.Job != nil && t.Wait != nil:
			return no("", "it has more than one of process, job and wait: make a task of each")
		case t.Process != nil && len(t.Process.Command) == 0:
			return no("", "its process has no command")
		case t.Retries < 0 || t.Delay < 0 || t.MaxDelay < 0 || t.Timeout < 0:
			return no("", "its retries, delays and time-out cannot be negative")
		case t.Wait != nil && t.Wait.Topic != "":
			return no("wait", "a task cannot wait for a topic: only a schedule can")
		}
		if t.Wait != nil {
			if _, err := ClockTime(t.Wait.Until); err != nil {
				return no("wait", "%s", err)
			}
		}
		for _, before := range t.After {
			if !slices.Contains(names, before) {
				cure := "add that task, or remove it from after"
				if near := dataflow.Nearest(before, names); near != "" {
					cure = fmt.Sprintf("did you mean %q?", near)
				}
				return no("after", "there is no task %q to wait for: %s", before, cure)
			}
		}
	}
	if err := d.sort(); err != nil {
		return err
	}
	return d.checkAirflow()
}

// checkSettings finds values of the DAG itself that have no meaning.
func (d *DAG) checkSettings() error {
	switch s := d.Schedule; {
	case d.MaxActive < 0:
		return fmt.Errorf("max_active_runs is %d: want 1 or more", d.MaxActive)
	case !slices.Contains([]Overlap{"", Queue, Skip}, s.Overlap):
		return fmt.Errorf("overlap is %q: want %s or %s", s.Overlap, Queue, Skip)
	case !slices.Contains([]Timetable{"", TriggerTimetable, IntervalTimetable}, s.Timetable):
		return fmt.Errorf("the timetable is %q: want %s or %s", s.Timetable, TriggerTimetable, IntervalTimetable)
	case s.After != nil && cmp.Or(s.After.File, s.After.Table, s.After.DAG, s.After.Topic) == "":
		return errors.New("the schedule waits for new data, but names no file, table, topic or DAG")
	}
	return nil
}

// mapsOverList reports whether Map is a list, or names an upstream task that will provide one.
func (t *Task) mapsOverList() bool {
	var over any
	if json.Unmarshal(t.Map, &over) != nil {
		return false
	}
	name, named := over.(string)
	_, list := over.([]any)
	return list || named && slices.Contains(t.After, name)
}

// Downstream returns the names of all tasks that wait for one, directly or through others. The DAG
// must have passed Check.
func (d *DAG) Downstream(task string) (names []string) {
	behind := map[string]bool{task: true}
	for _, t := range d.Tasks {
		if slices.ContainsFunc(t.After, func(before string) bool { return behind[before] }) {
			behind[t.Name] = true
			names = append(names, t.Name)
		}
	}
	return names
}

// sort puts tasks in an order in which they may run, and keeps the given one where it can.
func (d *DAG) sort() error {
	placed, out := map[string]bool{}, make([]Task, 0, len(d.Tasks))
	rest := d.Tasks
	for len(rest) > 0 {
		var wait []Task
		for _, t := range rest {
			if slices.ContainsFunc(t.After, func(b string) bool { return !placed[b] }) {
				wait = append(wait, t)
				continue
			}
			placed[t.Name] = true
			out = append(out, t)
		}
		if len(wait) == len(rest) {
			circle := []string{rest[0].Name}
			for at := rest[0]; ; {
				next := at.After[slices.IndexFunc(at.After, func(b string) bool { return !placed[b] })]
				if i := slices.Index(circle, next); i >= 0 {
					return &TaskError{next, "after", "tasks wait for each other: " + strings.Join(append(circle[i:], next), " after ") +
						". Remove one of these dependencies"}
				}
				circle = append(circle, next)
				at = rest[slices.IndexFunc(rest, func(t Task) bool { return t.Name == next })]
			}
		}
		rest = wait
	}
	d.Tasks = out
	return nil
}
