package web

import (
	"bytes"
	"regexp"
	"slices"

	"github.com/weirstream/weir/internal/secret"
)

// These are the parts of the operations' views. Names, states, times and counts pass. Text that a job, a task, a
// connector or a submitter wrote does not, because nobody can tell which part of it is a row or a password.
var (
	refusedNode      = fields{"reason": masked}.showing("name", "at")
	checkpointFields = fields{"reason": reason}.showing("kind", "status", "started")
	jobList          = fields{"jobs": jobFields.filter, "refused": refusedNode.filter}

	jobFields = fields{
		"reason":      reason,
		"trouble":     reason,
		"conditions":  fields{"text": masked}.showing("kind", "operator", "since").filter,
		"stays":       reason,
		"scaling":     fields{"limit": masked}.filter,
		"notes":       masked,
		"sinks":       masked,
		"params":      setting,
		"settings":    setting,
		"failures":    fields{"reason": reason}.showing("since", "last").filter,
		"handovers":   fields{"text": masked}.showing("job", "what").filter,
		"checkpoints": checkpointFields.filter,
		"operators":   fields{}.showing("operator", "watermark_held_by", "counts").filter,
		"edges":       fields{"waits_for": masked}.showing("from", "to").filter,
		"plan": fields{
			"graph": fields{"operators": operatorFields.filter, "params": setting}.showing("edges").filter,
		}.showing("chains", "edges").filter,
	}.showing("id", "jid", "pipeline", "name", "phase", "status", "state", "progress", "submitted", "changed", "pack",
		"options", "resumed", "epochs", "held", "task_managers", "slowest", "vertices",
		"idle_as_of", "pending_since", "store_requests", "submitted_by", "access_denied")

	operatorFields = fields{"description": masked, "connector": connector}.
			showing("name", "kind", "type", "slot_group", "outputs", "states", "elem", "schema", "key", "window", "bounds", "layout")

	dagFields = fields{
		"schedule":   location,
		"parameters": setting,
		"runs":       runFields.filter,
		"tasks":      fields{"does": masked, "rules": masked}.showing("task", "after").filter,
	}.showing("dag", "description", "next", "submitted_by", "submitted", "backfill", "grid")

	taskRunFields = fields{
		"reason": masked,
		"result": func(any) any { return hidden },
		"tries":  fields{"reason": masked}.showing("node").filter,
	}.showing("task", "after", "phase", "node", "since", "due")

	runFields = fields{"tasks": taskRunFields.filter, "callback": taskRunFields.filter, "parameters": setting}.
			showing("dag", "run", "run_id", "logical_date", "reason", "kind", "phase", "day", "interval_start", "interval_end", "began", "ended")
)

var (
	masked = texts(func(string) string { return hidden })
	reason = texts(hideReason)

	// setting shows a value only if it is a reference to a secret.
	setting = texts(func(text string) string {
		if secret.IsReference(text) {
			return text
		}
		return hidden
	})

	location = texts(secret.WithoutLogin)
)

// failedAt matches how the engine begins the reason of a job's failure: with the node, the subtask and the operator.
var failedAt = regexp.MustCompile(`^(?:task manager [^\s:]+: )?(?:[^\n:"]+/\d+: (?:operator "[^"\n]*": )?|sink "[^"\n]*":? )?`)

// hideReason keeps only where something failed.
func hideReason(text string) string { return failedAt.FindString(text) + hidden }

// datasetOptions name what a built-in connector reads or writes.
var datasetOptions = map[string][]string{
	"kafka": {"topic", "topics", "connection"},
	"delta": {"path"},
	"files": {"path"},
}

// connector shows the names of all options, and the values of those that name a dataset.
func connector(v any) any {
	c, _ := v.(object)
	kind, _ := c["kind"].(string)
	options, _ := c["options"].(object)
	rules := fields{}
	for name := range options {
		rules[name] = setting
		if c["own"] != true && slices.Contains(datasetOptions[kind], name) {
			rules[name] = location
		}
	}
	return fields{"options": rules.filter}.showing("kind", "format").filter(v)
}

// event is the rule for the list of /history. The text of a table's event has counts, and that of a run a duration.
func event(v any) any {
	list, _ := v.([]any)
	for i := range list {
		rules := fields{"text": masked}.showing("at", "kind", "name", "id", "what", "by")
		e, _ := list[i].(object)
		switch e["kind"] {
		case "table", "run":
			rules.showing("text")
		case "job":
			rules["text"] = reason
		}
		list[i] = rules.filter(list[i])
	}
	return list
}

var logLine = regexp.MustCompile(`(?m)^time=[0-9T:.+Z-]+ level=[A-Z0-9+-]+ `)

// jobLog keeps the time and the level of each line.
func jobLog(body []byte) ([]byte, error) { return replaceMessages(body, hidden), nil }

func replaceMessages(body []byte, with string) []byte {
	var out bytes.Buffer
	for _, start := range logLine.FindAll(body, -1) {
		out.Write(start)
		out.WriteString(`msg="` + with + "\"\n")
	}
	return out.Bytes()
}

// taskLog tells only that the task printed something.
func taskLog(body []byte) ([]byte, error) {
	if len(body) == 0 {
		return nil, nil
	}
	return []byte(hidden + "\n"), nil
}
