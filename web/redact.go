package web

import (
	"bytes"
	"encoding/json"
	"maps"
	"slices"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/cluster/token"
	"github.com/weirstream/weir/connectors/builtin"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/secret"
	"github.com/weirstream/weir/internal/secret/viewscript"
	"github.com/weirstream/weir/project/jobfile"
	"github.com/weirstream/weir/project/sqljob"
)

// hidden stands in for what a viewer does not get to see.
const hidden = "[hidden: needs the operator role]"

type object = map[string]any

// A rule returns what a viewer gets of a decoded JSON value, or nil for nothing. It keeps the type of the value, so
// that clients can still decode it.
type rule func(v any) any

// fields lists what a viewer gets of an object. Numbers and booleans pass without being listed. Any other field that
// is not listed is left out, so a new one stays hidden until somebody has decided about it.
type fields map[string]rule

// showing adds fields that pass unchanged.
func (f fields) showing(names ...string) fields {
	for _, name := range names {
		f[name] = func(v any) any { return v }
	}
	return f
}

// filter is the rule for such an object, or for a list of them.
func (f fields) filter(v any) any {
	if list, ok := v.([]any); ok {
		for i := range list {
			list[i] = f.filter(list[i])
		}
		return list
	}
	in, ok := v.(object)
	if !ok {
		return nil
	}
	out := object{}
	for name, value := range in {
		switch value.(type) {
		case nil, bool, json.Number:
			out[name] = value
		}
		if keep := f[name]; keep != nil && value != nil {
			out[name] = keep(value)
		}
	}
	return out
}

// texts makes a rule for a string, or for a list or map of strings, out of one for a single string.
func texts(keep func(string) string) rule {
	var apply rule
	apply = func(v any) any {
		switch v := v.(type) {
		case string:
			if v == "" {
				return v
			}
			return keep(v)
		case []any:
			for i := range v {
				v[i] = apply(v[i])
			}
			return v
		case object:
			for name := range v {
				v[name] = apply(v[name])
			}
			return v
		}
		return nil
	}
	return apply
}

// A view turns the body of a successful response into the one that a viewer gets.
type view func(body []byte) ([]byte, error)

// everything is the view that hides nothing.
func everything(body []byte) ([]byte, error) { return body, nil }

// view is that of a response in JSON.
func (f fields) view(body []byte) ([]byte, error) {
	var v any
	d := json.NewDecoder(bytes.NewReader(body))
	d.UseNumber()
	if err := d.Decode(&v); err != nil {
		return nil, err
	}
	out, err := json.Marshal(f.filter(v))
	return append(out, '\n'), err
}

// isScriptStream reports whether a job was written for a PySpark script. Its author has put no password into its text,
// but has passed one as an option, which Spark shows to nobody.
func isScriptStream(job api.JobInfo) bool { return job.Options.Lease != 0 }

// hasHiddenCredentials reports whether the stored file of a job has credentials that no caller may see.
func hasHiddenCredentials(job api.JobInfo, stored []byte) bool {
	if !isScriptStream(job) || stored == nil {
		return false
	}
	d, err := jobfile.Open(builtin.Connectors(), string(job.Pipeline), stored)
	j, ok := d.(*sqljob.Job)
	return err != nil || ok && viewscript.Redact(j.SQL) != j.SQL
}

// withoutPasswords returns a copy of a job's operators without the plain-text passwords of databases, which Flink's
// scripts usually have, and of a script's stream. Clients may rely on other options, which operators have always seen.
func withoutPasswords(job api.JobInfo) []dataflow.Operator {
	operators := slices.Clone(job.Plan.Graph.Operators)
	for i, op := range operators {
		if op.Connector == nil {
			continue
		}
		c := *op.Connector
		switch password := c.Options["password"]; {
		case isScriptStream(job):
			c.Options = maps.Clone(c.Options)
			for key, value := range c.Options {
				c.Options[key] = viewscript.RedactOption(key, value)
			}
		case (c.Kind == "postgres" || c.Kind == "mysql") && password != "" && !secret.Refers(password):
			c.Options = maps.Clone(c.Options)
			c.Options["password"] = secret.Redacted
		}
		operators[i].Connector = &c
	}
	return operators
}

// seesData reports whether a caller may see the rows and credentials that jobs, tasks and their errors can quote.
func seesData(who token.Caller) bool { return who.Role.Allows(token.Operator) }
