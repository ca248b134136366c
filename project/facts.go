package project

import (
	"encoding/json"
	"errors"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/project/apply"
)

// facts is all that a plan depends on beside the project.
//
// What is worth asking depends on earlier decisions: the preview of a job's upgrade, for one, on what the plan does to
// its inputs. So decide notes the questions that the facts cannot answer, an observer answers those all at once, and
// decide starts again. No question is asked twice, and only a pass without an open question yields a plan.
type facts struct {
	address  string // of the cluster, for messages
	projects api.Projects
	jobs     map[string]*api.Job // the live job of each pipeline, or else its last
	dags     map[string]api.DAG
	sources  map[string]api.DAGSource // by DAG
	scripts  api.Scripts
	now      time.Time
	nonce    string // makes the ids of rebuilds unique

	answers map[string]answer // by the digest of the question
}

// A subject is what a question is about. The comments give the fields that it uses, and the type of its answer.
type subject string

const (
	aboutPreview     subject = "preview"      // Name, Request: api.Preview
	aboutSystems     subject = "systems"      // Request: api.Systems
	aboutRebuild     subject = "rebuild"      // Request, Rebuild: only an error
	aboutDatasets    subject = "datasets"     // Datasets, which is a dry run: api.DatasetChanges
	aboutTable       subject = "table"        // Name: api.Table, as the cluster has it
	aboutInput       subject = "input"        // Name: *streaming.LakeTable, as SQL jobs are compiled with it
	aboutLake        subject = "lake"         // Name: bool, whether the lake may have that table
	aboutCode        subject = "code"         // Name, the id of a job: *sqljob.Job, or nil for another kind
	aboutText        subject = "text"         // Name, the id of a job: []byte, the text of its pack
	aboutFiles       subject = "files"        // Name, the hash of the files of an apply: api.ProjectFiles
	aboutFirstCommit subject = "first commit" // Name, a restored job: only an error, once it has been waited for
	aboutSlots       subject = "slots"        // int, those that are available
)

// A question changes nothing on the cluster, but for the checkpoint that aboutFirstCommit brings forward.
type question struct {
	About    subject
	Name     string
	Request  *api.JobRequest // without its pack, which is that of job
	Rebuild  *api.Rebuild
	Datasets *api.DatasetsRequest
	Again    bool // an earlier answer may have had a passing cause

	job *Job
}

type answer struct {
	value any
	err   error
}

// An inquiry is the use of some facts by one pass of decide.
type inquiry struct {
	*facts
	open map[string]question
	// guessing says that a part of the plan has gone on without an answer, so that its next requests may be wrong.
	guessing bool
}

// errOpen is the answer to an open question.
var errOpen = errors.New("the cluster has not been asked yet")

// ask returns the answer to a question, or notes that it is open. The caller must not change the answer.
func ask[T any](in *inquiry, q question) (value T, err error) {
	key := digestOf(q)
	if a, known := in.answers[key]; known {
		value, _ = a.value.(T)
		return value, a.err
	}
	if !in.guessing || q.Request == nil {
		in.open[key] = q
	}
	return value, errOpen
}

func (in *inquiry) dryRun(r api.DatasetsRequest) (api.DatasetChanges, error) {
	r.DryRun = true
	changes, err := ask[api.DatasetChanges](in, question{About: aboutDatasets, Datasets: &r})
	return deepCopy(changes), err
}

func (in *inquiry) table(d api.Dataset) (api.Table, error) {
	return ask[api.Table](in, question{About: aboutTable, Name: d.Name})
}

// isLost reports whether a question has no verdict, as opposed to a refusal.
func isLost(err error) bool { return errors.Is(err, errOpen) || apply.IsLost(err) }

// deepCopy copies a value of the REST API.
func deepCopy[T any](v T) (copied T) {
	text, err := json.Marshal(v)
	if err = errors.Join(err, json.Unmarshal(text, &copied)); err != nil {
		panic(err) // it has been read from JSON
	}
	return copied
}
