// Package openlineage describes the jobs and tasks of projects as events of OpenLineage, and posts those of their runs.
//
// Concurrency: see Reporter. Durability: none. Events wait in memory, and the id of a run follows from what it is, so
// that the next leader continues it.
//
// # Namespaces and names
//
//   - A topic: kafka://HOST:PORT of the first broker. Name: The topic.
//   - A table or files: file, s3://BUCKET, gs://BUCKET or abfss://CONTAINER@HOST. Name: The path.
//   - A PostgreSQL table: postgres://HOST:PORT. Name: DATABASE.SCHEMA.TABLE.
//   - A MySQL table: mysql://HOST:PORT. Name: DATABASE.TABLE.
//
// Where an address is a secret or is not known, the name of the connection stands for it. A run has the event START,
// then RUNNING whenever an apply changes the job, and COMPLETE, FAIL or ABORT. Tasks have the name DAG.TASK. Outputs
// have the facets schema and columnLineage.
package openlineage

import (
	"slices"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/project/lineage"
)

const (
	producer = "https://github.com/weirstream/weir"
	specURL  = "https://openlineage.io/spec/"
)

// An EventType says what has happened to a run.
type EventType string

// The types of run events.
const (
	Start    EventType = "START"
	Running  EventType = "RUNNING" // the definition of a running job has changed
	Complete EventType = "COMPLETE"
	Fail     EventType = "FAIL"
	Abort    EventType = "ABORT"
)

// An Event is a RunEvent, or without a run a JobEvent.
type Event struct {
	Type      EventType `json:"eventType,omitempty"`
	Time      time.Time `json:"eventTime"`
	Producer  string    `json:"producer"`
	SchemaURL string    `json:"schemaURL"`
	Run       *runRef   `json:"run,omitempty"`
	Job       entity    `json:"job"`
	Inputs    []entity  `json:"inputs,omitempty"`
	Outputs   []entity  `json:"outputs,omitempty"`
}

type runRef struct {
	ID     string `json:"runId"`
	Facets facets `json:"facets,omitempty"`
}

// An entity is a job or a dataset.
type entity struct {
	name
	Facets facets `json:"facets,omitempty"`
}

type facets map[string]map[string]any

// facet completes the fields of a facet with the place of its schema.
func facet(version, kind string, fields map[string]any) map[string]any {
	fields["_producer"], fields["_schemaURL"] = producer, specURL+"facets/"+version+"/"+kind+".json#/$defs/"+kind
	return fields
}

// A Job is what OpenLineage calls so: a job of a project, or a task of one of its DAGs.
type Job struct {
	Project  *api.Project
	Resource *api.Resource
	Task     string
}

// Jobs returns the jobs of a project, and the tasks that write or check a dataset.
func Jobs(p *api.Project) (all []Job) {
	for i := range p.Resources {
		r, seen := &p.Resources[i], map[string]bool{}
		add := func(task string) {
			if !seen[task] {
				all, seen[task] = append(all, Job{p, r, task}), true
			}
		}
		for _, o := range r.Outputs {
			add(o.Task)
		}
		for _, c := range r.Checks {
			add(c.Task)
		}
	}
	return all
}

func (j Job) name() name {
	n := name{"weir://" + j.Project.Name + "." + j.Project.Environment, j.Resource.Name}
	if j.Task != "" {
		n.Name += "." + j.Task
	}
	return n
}

// Event returns the JobEvent that describes a job. settings are the cluster's, which say where its datasets are.
func (j Job) Event(at time.Time, settings map[string]string) Event {
	kind := map[string]any{"integration": "WEIR", "processingType": "STREAMING", "jobType": "JOB"}
	if j.Task != "" {
		kind["processingType"], kind["jobType"] = "BATCH", "TASK"
	}
	e := Event{
		Time: at.UTC(), Producer: producer, SchemaURL: specURL + "2-0-2/OpenLineage.json#/$defs/JobEvent",
		Job: entity{j.name(), facets{"jobType": facet("2-0-4", "JobTypeJobFacet", kind)}},
	}
	names := namer{settings, j.Project.Settings}
	var inputs []api.Dataset
	for _, o := range j.Resource.Outputs {
		if o.Task == j.Task {
			e.Outputs = append(e.Outputs, output(o, names))
			for _, in := range o.Inputs {
				inputs = append(inputs, in.Dataset)
			}
		}
	}
	for _, c := range j.Resource.Checks {
		if c.Task == j.Task {
			inputs = append(inputs, c.Dataset)
		}
	}
	slices.SortFunc(inputs, api.Dataset.Compare)
	for _, d := range slices.Compact(inputs) {
		e.Inputs = append(e.Inputs, entity{name: names.of(d)})
	}
	return e
}

type schemaField struct {
	Name string `json:"name"`
	Type string `json:"type,omitempty"`
}

type inputField struct {
	name
	Field string `json:"field"`
}

func output(o api.Output, names namer) entity {
	var fields []schemaField
	columns, complete := map[string]any{}, true
	for _, c := range o.Columns {
		// A statement that changes rows names only some of the columns.
		complete = complete && c.Name != lineage.AnyColumn && (c.Type != "" || o.Task == "" || o.Mode != api.WriteChange)
		fields = append(fields, schemaField{c.Name, c.Type})
		var from []inputField
		for _, ref := range c.From {
			if ref.Column != lineage.AnyColumn {
				from = append(from, inputField{names.of(ref.Dataset), ref.Column})
			}
		}
		if from != nil && c.Name != lineage.AnyColumn {
			columns[c.Name] = map[string]any{"inputFields": from}
		}
	}
	d := entity{names.of(o.Dataset), facets{}}
	if complete && fields != nil {
		d.Facets["schema"] = facet("1-2-0", "SchemaDatasetFacet", map[string]any{"fields": fields})
	}
	if len(columns) > 0 {
		d.Facets["columnLineage"] = facet("1-2-0", "ColumnLineageDatasetFacet", map[string]any{"fields": columns})
	}
	return d
}
