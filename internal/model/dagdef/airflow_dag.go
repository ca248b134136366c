package dagdef

import (
	"fmt"
	"slices"
	"time"
)

// An SDK says how the Airflow package that is installed on a task manager finds a DAG.
type SDK struct {
	Python   string `json:"python"`             // the interpreter that has Airflow
	Version  string `json:"version"`            // of the Airflow that parsed the file
	File     string `json:"file"`               // relative to the DAG's Bundle, with slashes
	Airflow2 bool   `json:"airflow2,omitempty"` // dates and defaults have the meaning of Airflow 2
}

// SDKCommand is the command of every process that the Airflow package runs. No program has that name: the
// task manager starts such a process itself.
const SDKCommand = "weir-airflow-task"

// UsesSDK reports whether the Airflow package runs the task.
func (t *Task) UsesSDK() bool {
	return t.Process != nil && len(t.Process.Command) > 0 && t.Process.Command[0] == SDKCommand
}

// MaxInstances is how many instances a task with a Length may have.
const MaxInstances = 1024

// ErrTooManyInstances is why a task cannot be expanded.
var ErrTooManyInstances = fmt.Errorf("it maps over more than %d elements: let one instance take several", MaxInstances)

// A Length is the number of instances of a mapped task or group. At most one field is set.
type Length struct {
	Fixed int `json:"fixed,omitempty"`
	// Of names an upstream task. Its length is that of its answer or, if the task is mapped, the number of its
	// instances that have a return value.
	Of      string   `json:"of,omitempty"`
	Product []Length `json:"product,omitempty"` // expand with several arguments
	Sum     []Length `json:"sum,omitempty"`     // concat
	Min     []Length `json:"min,omitempty"`     // zip
	Max     []Length `json:"max,omitempty"`     // zip with a fill value
}

func (l *Length) parts() []Length { return slices.Concat(l.Product, l.Sum, l.Min, l.Max) }

// Sources returns the tasks on which a length depends.
func (l *Length) Sources() (tasks []string) {
	if l.Of != "" {
		return []string{l.Of}
	}
	for _, part := range l.parts() {
		tasks = append(tasks, part.Sources()...)
	}
	return tasks
}

// Count computes a length from those of tasks, of which none is known if lengthOf is nil. Any length above
// MaxInstances is returned as MaxInstances+1.
func (l *Length) Count(lengthOf func(task string) (int, bool)) (n int, known bool) {
	const tooMany = MaxInstances + 1
	if l.Of != "" {
		if lengthOf != nil {
			n, known = lengthOf(l.Of)
		}
		return min(n, tooMany), known
	}
	n = min(l.Fixed, tooMany)
	for i, part := range l.parts() {
		switch m, known := part.Count(lengthOf); {
		case !known:
			return 0, false
		case i == 0:
			n = m
		case len(l.Product) > 0:
			n = min(n*m, tooMany)
		case len(l.Sum) > 0:
			n = min(n+m, tooMany)
		case len(l.Min) > 0:
			n = min(n, m)
		default:
			n = max(n, m)
		}
	}
	return n, true
}

// A MappedGroup is a task group whose tasks run once for each element. An instance of a task in the group depends
// only on the instances of the same element.
type MappedGroup struct {
	Name   string `json:"name"`
	Parent string `json:"parent,omitempty"` // the mapped group that contains it
	Expand Length `json:"expand"`
}

// An Asset is data that tasks produce and DAGs wait for. A reference has only one of Name and URI.
type Asset struct {
	Name string `json:"name,omitempty"`
	URI  string `json:"uri,omitempty"`
}

// An AssetCondition says which asset events start a run. Exactly one field is set.
type AssetCondition struct {
	Asset *Asset           `json:"asset,omitempty"`
	Alias string           `json:"alias,omitempty"` // any asset that a task produces under this alias
	All   []AssetCondition `json:"all,omitempty"`
	Any   []AssetCondition `json:"any,omitempty"`
}

// Callbacks say for which ends of a run a process with SDKCommand calls the DAG's callbacks.
type Callbacks struct {
	Success bool `json:"success,omitempty"`
	Failure bool `json:"failure,omitempty"`
}

// A Marker names a task of another DAG that is cleared together with the task that has the Marker.
type Marker struct {
	DAG     string        `json:"dag"`
	Task    string        `json:"task"`
	Earlier time.Duration `json:"earlier_ns,omitempty"` // how much earlier the logical date of the other run is
	Depth   int           `json:"depth,omitempty"`      // the longest chain of markers; 10
}
