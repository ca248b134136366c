package flowjob

import (
	"bytes"
	"maps"
	"strings"
	"time"

	"github.com/weirstream/weir/sql/plan"
)

var scriptSettings = []Setting{
	{Name: "command", Type: List, Doc: "the program and its arguments, such as [python3, /srv/score.py]; no shell interprets them"},
	{Name: "wasm", Type: Text, Doc: "a WebAssembly module to run instead of a command, such as score.wasm"},
	{Name: "fields", Type: Fields, Choices: typeNames, Required: true, Doc: "the fields of its answers with their types: {sku: string, score: double}"},
	{Name: "folder", Type: Text, Doc: "the working directory of a command, / by default, or the directory that a module can read"},
	{Name: "env", Type: Block, Doc: "environment variables of a module; a command inherits the environment of its node"},
	{Name: "timeout", Type: Span, Doc: "the time allowed for one answer; 30s by default"},
}

// A script makes rows of what a program answers.
type script struct{ op plan.Script }

func readScript(x *step) action {
	s := x.block()
	op := plan.Script{Folder: s.Text("folder"), Timeout: s.Span("timeout", 30*time.Second)}
	switch {
	case s.Has("command") == s.Has("wasm"):
		s.Fault("wasm", "a script is a program or a module: give command or wasm")
	case s.Has("wasm"):
		readModule(x, s, &op)
	case s.Has("env"):
		s.Fault("env", "env is for modules: a command has the environment of its node")
	default:
		op.Command = s.program()
	}
	if fields := s.nodes["fields"]; fields != nil && fields.Tag != "" { // settings has reported one that is missing
		if x.clean(func() { op.Fields = x.fields(fields) }) && len(op.Fields) == 0 {
			s.Fault("fields", "fields names at least one field of the answers, such as {score: double}")
		}
	}
	return script{op}
}

func readModule(x *step, s *Settings, op *plan.Script) {
	op.Module = s.nodes["wasm"].Value
	if reference.MatchString(op.Module) {
		s.Fault("wasm", "the module goes with the flow, and a parameter cannot change it: name a file")
		return
	}
	var err error
	if op.Code, err = x.flow.attached(op.Module); err != nil {
		s.Fault("wasm", "the module cannot be read: %v", err)
	} else if !bytes.HasPrefix(op.Code, []byte("\x00asm")) {
		s.Fault("wasm", "%s is no WebAssembly module", op.Module)
	}
	op.Env = maps.Collect(s.named("env", "variables are names with their values, such as {MODEL: small}"))
}

func (script) demand(d *demand) {
	d.all()
	d.scriptGetsKind = d.scriptGetsKind || d.passesKind()
	d.closed = true
}

func (x script) plan(s *step, in *shape) *shape {
	out := &shape{untyped: map[string]bool{}}
	for _, f := range x.op.Fields {
		out.untyped[strings.ToLower(f.Name)] = f.Type.IsVariant()
	}
	return out.with(s.node(x.op, in))
}
