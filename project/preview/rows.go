package preview

import (
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/flow/flowjob"
	"github.com/weirstream/weir/sql/exec"
	"github.com/weirstream/weir/stream/streamtest"
)

const (
	maxRows  = 1000    // of a stage, and as many rejected records
	maxBytes = 8 << 20 // of all stages, which get equal shares
)

func emptyStage(s flowjob.Stage) api.PreviewStage {
	stage := api.PreviewStage{Role: string(s.Role), Index: s.Index, Name: s.Name, Rows: []json.RawMessage{}}
	if s.Refused != nil {
		stage.Note = fmt.Sprintf("The preview ends before this step: %v.", s.Refused)
	}
	return stage
}

func addNote(s *api.PreviewStage, note string) { s.Note = strings.TrimSpace(s.Note + " " + note) }

// collect gives the stages their rows and their dead letters.
func (r *run) collect(h *streamtest.Harness) {
	var letters []flowjob.Row
	if graph := h.Job().Graph(); graph.Operator(dataflow.OperatorID(flowjob.Refused)) != nil {
		letters = streamtest.Rows[flowjob.Row](h, flowjob.Refused)
	}
	for i, of := range r.draft.Stages {
		stage := &r.stages[i]
		for _, l := range letters {
			value := func(name string) string { return l.Value(exec.DeadLetterSchema.Index(name)).Text() }
			if slices.Contains(of.Steps, value("step")) {
				stage.Rejected = append(stage.Rejected, api.RejectedRecord{Record: value("record"), Reason: value("reason")})
			}
		}
		var rows []flowjob.Row
		for _, operator := range of.Outputs {
			rows = append(rows, streamtest.Rows[flowjob.Row](h, operator)...)
		}
		show(stage, rows, maxBytes/len(r.stages))
	}
}

// show gives a stage the rows, and leaves it the rejected records, that fit into some bytes.
func show(stage *api.PreviewStage, rows []flowjob.Row, room int) {
	for _, row := range rows[:min(len(rows), maxRows)] {
		text := objectOf(row)
		if len(text) > room {
			break
		}
		stage.Rows, room = append(stage.Rows, text), room-len(text)
	}
	if len(stage.Rows) < len(rows) {
		addNote(stage, fmt.Sprintf("Only %d of %d rows are shown.", len(stage.Rows), len(rows)))
	}
	for n, r := range stage.Rejected {
		if room -= len(r.Record) + len(r.Reason); room < 0 || n == maxRows {
			addNote(stage, fmt.Sprintf("Only %d of %d rejected records are shown.", n, len(stage.Rejected)))
			stage.Rejected = stage.Rejected[:n]
			return
		}
	}
}

// byteEscape matches an escaped backslash, or the \x by which exec.RowText writes a byte that is not UTF-8.
var byteEscape = regexp.MustCompile(`\\\\|\\(x)`)

// objectOf returns a row as a JSON object. One that is a single value, such as an array, becomes the field value.
func objectOf(row flowjob.Row) json.RawMessage {
	text := []byte(exec.RowText(row))
	if !json.Valid(text) {
		text = byteEscape.ReplaceAll(text, []byte(`\\$1`))
	}
	if !json.Valid(text) {
		text, _ = json.Marshal(row.String()) // any string has JSON
	}
	if text[0] != '{' {
		return fmt.Appendf(nil, `{"value":%s}`, text)
	}
	return text
}
