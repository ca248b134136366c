package process

import (
	"bytes"
	"encoding/json"
	"fmt"
	"strings"

	"github.com/weirstream/weir/internal/control"
)

// This file keeps secrets out of task results. The result of a scheduled task, like an XCom in Airflow, is stored in
// the cluster, shown to users and passed to downstream tasks.
//
// Invariant: with TaskOptions.Results, a known secret in a result leaves the node only as a placeholder. hideAnswer
// replaces secrets when a task ends, and input resolves the placeholders for the downstream task that reads the result.

// ResultSecrets keeps secrets out of the results that a cluster stores and shows, and puts them back for the
// tasks that read those results. A *secret.Store implements it.
type ResultSecrets interface {
	HideJSON(raw []byte) []byte
	RevealJSON(raw []byte) ([]byte, error)
}

// input returns the environment of a task and the results of earlier tasks, both with their secrets resolved.
func (o *TaskOptions) input(m control.RunTask) (env map[string]string, results []byte, err error) {
	env, err = o.Reveal(m.Env)
	if err != nil || o.Results == nil {
		return env, m.Results, err
	}
	results, err = o.Results.RevealJSON(m.Results)
	if err != nil {
		return nil, nil, fmt.Errorf("the result of an earlier task contains %w", err)
	}
	// The element of a mapped task may come from an earlier result, so it may have placeholders too.
	stored := env["WEIR_ITEM_JSON"]
	item, err := o.Results.RevealJSON([]byte(stored))
	if err != nil {
		return nil, nil, fmt.Errorf("the mapped element contains %w", err)
	}
	if string(item) != stored {
		text := string(item)
		_ = json.Unmarshal(item, &text) // an element that is not a string stays JSON
		env["WEIR_ITEM_JSON"], env["WEIR_ITEM"] = string(item), text
	}
	return env, results, nil
}

// hideAnswer removes secrets and the task's own token from an answer. Secrets are replaced only in its fields "result"
// and "fail", so that the names of the tasks to run next stay intact even if one equals a secret.
func (o *TaskOptions) hideAnswer(answer json.RawMessage, token string) json.RawMessage {
	if token != "" {
		answer = bytes.ReplaceAll(answer, []byte(token), []byte("WEIR_TOKEN"))
	}
	if o.Results == nil || len(answer) == 0 {
		return answer
	}
	hidden := o.Results.HideJSON(answer)
	var fields map[string]json.RawMessage
	if bytes.Equal(hidden, answer) || json.Unmarshal(answer, &fields) != nil {
		return hidden
	}
	for name, value := range fields {
		if strings.EqualFold(name, "result") || strings.EqualFold(name, "fail") {
			fields[name] = o.Results.HideJSON(value)
		}
	}
	joined, err := json.Marshal(fields)
	if err != nil {
		return hidden
	}
	return joined
}
