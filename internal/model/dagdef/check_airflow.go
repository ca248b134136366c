package dagdef

import (
	"errors"
	"fmt"
	"io/fs"
	"regexp"
	"slices"
)

// The longest ids of a DAG with an SDK, in bytes. With a suffix, each is the name of a folder of logs.
const (
	maxDAGID  = 240
	maxTaskID = 250
)

var airflowID = regexp.MustCompile(`^[\pL\pN_.-]+$`)

// allowsName reports whether the DAG or one of its tasks may have a name.
func (d *DAG) allowsName(name string) bool {
	if d.SDK == nil {
		return goodName.MatchString(name)
	}
	return airflowID.MatchString(name) && name != "." && name != ".."
}

// checkAirflow checks the settings that come from Airflow. The tasks are sorted already.
func (d *DAG) checkAirflow() error {
	if err := d.checkAirflowSettings(); err != nil {
		return fmt.Errorf("%s: %w", d.Name, err)
	}
	groups := map[string]*MappedGroup{}
	for i, g := range d.Groups {
		if g.Name == "" || groups[g.Name] != nil {
			return fmt.Errorf("%s: each mapped group needs a name of its own, and one is named %q", d.Name, g.Name)
		}
		groups[g.Name] = &d.Groups[i]
	}
	earlier := map[string]bool{}
	for i := range d.Tasks {
		t := &d.Tasks[i]
		err := t.checkAirflow(d.SDK != nil)
		if err == nil {
			err = t.checkExpansion(groups, earlier)
		}
		if err != nil {
			return &TaskError{Task: t.Name, Text: err.Error()}
		}
		earlier[t.Name] = true
	}
	return nil
}

func (d *DAG) checkAirflowSettings() error {
	switch s := d.Schedule; {
	case d.Timeout < 0 || d.MaxActiveTasks < 0 || d.MaxFailedRuns < 0:
		return errors.New("its time-out and its limits cannot be negative")
	case d.SDK == nil && (len(d.Groups) > 0 || d.Callbacks != Callbacks{}):
		return errors.New("mapped groups and callbacks need the Airflow package: submit the DAG with a Python that has Airflow 3")
	case d.SDK != nil && (d.SDK.Python == "" || !fs.ValidPath(d.SDK.File)):
		return errors.New("sdk needs a Python interpreter, and the relative path of a file inside the DAG's folder")
	case d.SDK != nil && len(d.Name) > maxDAGID:
		return fmt.Errorf("its id has more than %d bytes: shorten it", maxDAGID)
	case countTrue(s.When != "", s.Once, s.Continuous) > 1:
		return errors.New("its schedule has more than one of when, once and continuous: choose one")
	case s.Continuous && d.MaxActive > 1:
		return errors.New("a continuous schedule has one run at a time: set max_active_runs to 1")
	case s.Assets != nil:
		return s.Assets.check(0)
	}
	return nil
}

func (t *Task) checkAirflow(sdk bool) error {
	switch {
	case !sdk && (t.UsesSDK() || t.Expand != nil || t.Group != "" || t.Setup || t.Teardown || t.When == AfterSetup):
		return errors.New("it needs the Airflow package, as setups, teardowns and mapped groups do: submit the DAG with a Python that has Airflow 3")
	case sdk && len(t.Map) > 0:
		return errors.New("a DAG with an sdk maps tasks with expand, and not with map")
	case sdk && len(t.Name) > maxTaskID:
		return fmt.Errorf("its id has more than %d bytes: shorten it", maxTaskID)
	case t.Job != nil && (t.Expand != nil || t.Group != ""):
		return errors.New("a job cannot be mapped: make a task for each element")
	case t.Setup && t.Teardown:
		return errors.New("it is both a setup and a teardown: make a task of each")
	case t.FailsRun && !t.Teardown:
		return errors.New("only a teardown can have on_failure_fail_dagrun")
	case t.Backoff < 0 || t.PoolSlots < 0 || t.MaxActive < 0 || t.MaxActivePerRun < 0:
		return errors.New("its backoff, its pool slots and its limits cannot be negative")
	case t.Marker != nil && (t.Marker.DAG == "" || t.Marker.Task == "" || t.Marker.Depth < 0):
		return errors.New("its marker needs a DAG, a task and a depth that is not negative")
	case len(t.Outlets) > MaxEvents:
		return fmt.Errorf("it has more than %d outlets: use several tasks", MaxEvents)
	}
	for _, a := range t.Outlets {
		if err := a.check(); err != nil {
			return err
		}
	}
	return nil
}

// maxNesting bounds the depth of mapped groups and of a Length.
const maxNesting = 32

func (t *Task) checkExpansion(groups map[string]*MappedGroup, earlier map[string]bool) error {
	var total Length
	if t.Expand != nil {
		total.Product = []Length{*t.Expand}
	}
	for name := t.Group; name != ""; name = groups[name].Parent {
		if groups[name] == nil {
			return fmt.Errorf("it is in the mapped group %q, which the DAG does not have", name)
		}
		if len(total.Product) > maxNesting {
			return fmt.Errorf("its mapped groups contain each other, or have more than %d levels", maxNesting)
		}
		total.Product = append(total.Product, groups[name].Expand)
	}
	if err := total.check(earlier, 0); err != nil {
		return err
	}
	if n, known := total.Count(nil); known && n > MaxInstances {
		return ErrTooManyInstances
	}
	return nil
}

func (l *Length) check(earlier map[string]bool, depth int) error {
	switch {
	case depth > maxNesting:
		return fmt.Errorf("what it maps over has more than %d levels: compute the list in a task", maxNesting)
	case l.Fixed < 0 || countTrue(l.Fixed > 0, l.Of != "", len(l.Product) > 0, len(l.Sum) > 0, len(l.Min) > 0, len(l.Max) > 0) > 1:
		return errors.New("a length is not negative, and has at most one of fixed, of, product, sum, min and max")
	case l.Of != "" && !earlier[l.Of]:
		return fmt.Errorf("it maps over %q, which is not an upstream task", l.Of)
	}
	for _, part := range l.parts() {
		if err := part.check(earlier, depth+1); err != nil {
			return err
		}
	}
	return nil
}

func countTrue(conditions ...bool) int {
	return len(slices.DeleteFunc(conditions, func(is bool) bool { return !is }))
}
