package node

import (
	"cmp"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/weirstream/weir/connectors/failover"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/internal/failpoint"
	"github.com/weirstream/weir/internal/secret"
)

// This file keeps the values of secrets on the nodes that use them. The job manager stores and sends the references
// to them, such as secret:NAME.
//
//   - Inbound, secretResolver replaces the references in a deployment with their current values. It also adds bindings
//     to the settings, which record the reference that each value came from. That is how a worker process learns which
//     values are secret and where to read them again after a rotation.
//   - Outbound, mapMessageTexts and agent.sanitize remove the values from the human-readable texts of messages.
//
// Other goroutines may hold the same message, so both directions copy what they change.

// The settings by which a node tells its worker processes where secrets come from.
const (
	secretsSetting     = "node.secrets"
	checkpointsSetting = "node.checkpoints"
)

// A secretResolver gives the subtasks of a node the secrets that their parameters, settings and connectors name.
type secretResolver struct {
	store      *secret.Store
	connectors *spec.Registry
	declared   map[string]string // the settings of the cluster, with references
	settings   map[string]string // the same as they were resolved at the start, and those for worker processes
}

func newSecretResolver(opts Options) (*secretResolver, error) {
	r := &secretResolver{store: opts.Secrets, connectors: opts.connectors(), declared: map[string]string{}}
	maps.Copy(r.declared, opts.Settings)
	r.declared[checkpointsSetting] = opts.Checkpoints
	var err error
	if r.settings, err = r.store.RevealAll(r.declared); err != nil {
		return nil, err
	}
	r.settings[secretsSetting] = r.store.Dir()
	for _, key := range []string{"lake.root", checkpointsSetting} {
		r.store.Bind(r.settings, key, r.declared[key], r.settings[key])
	}
	return r, nil
}

// resolve returns a copy of a Deploy with the current values of its secrets, and with their bindings in its settings.
func (r *secretResolver) resolve(d control.Deploy) (_ control.Deploy, err error) {
	if d.Settings, err = r.resolveConnections(d.Settings); err != nil {
		return d, err
	}
	// A parameter that was not given may refer to a secret in the value that the graph records.
	params := map[string]string{}
	for name, text := range d.Plan.Graph.Params {
		if secret.Refers(text) {
			params[name] = text
		}
	}
	maps.Copy(params, d.Params)
	if d.Params, err = r.store.RevealAll(params); err != nil {
		return d, err
	}
	for name, text := range params {
		r.store.Bind(d.Settings, secret.ParameterName(name), text, d.Params[name])
	}
	d.Plan.Graph.Operators = slices.Clone(d.Plan.Graph.Operators)
	for i, op := range d.Plan.Graph.Operators {
		if op.Connector == nil {
			continue
		}
		c := *op.Connector
		if c.Options, err = r.resolveOptions(op, d.Settings); err != nil {
			return d, err
		}
		d.Plan.Graph.Operators[i].Connector = &c
	}
	return d, nil
}

// resolveConnections resolves the settings of a job, and the connections of the cluster that it does not replace.
func (r *secretResolver) resolveConnections(own map[string]string) (map[string]string, error) {
	resolved, err := r.store.RevealAll(own)
	if err != nil {
		return nil, err
	}
	all := map[string]string{}
	for key, text := range control.MergeSettings(control.SettingsUnder(r.declared, "connections."), own) {
		value, isOwn := resolved[key]
		if !isOwn { // the job may not use it, so a secret that is gone is no error
			value = r.store.Value(text, r.settings[key]).Reveal()
		}
		all[key] = value
		r.store.Bind(all, key, text, value)
	}
	return all, nil
}

// resolveOptions resolves the options of a connector, and binds them in settings.
func (r *secretResolver) resolveOptions(op dataflow.Operator, settings map[string]string) (map[string]string, error) {
	options := maps.Clone(op.Connector.Options)
	for _, name := range slices.Sorted(maps.Keys(options)) {
		text := options[name]
		// The sink would write the resolved text to its output, and so leak the secret.
		if secret.Refers(text) && r.isVerbatim(op, name) && !failpoint.Off(failpoint.Secrets) {
			continue
		}
		value, err := r.store.Reveal(text)
		if err != nil {
			return nil, fmt.Errorf("%s=%w", name, err)
		}
		options[name] = value
		if isFailover(op) { // its first sink runs as OPERATOR, and its second as OPERATOR.second
			name = strings.TrimPrefix(name, "first.")
		}
		r.store.Bind(settings, secret.OptionName(string(op.Name), name), text, value)
	}
	return options, nil
}

func isFailover(op dataflow.Operator) bool {
	return strings.HasPrefix(op.Connector.Kind, failover.KindPrefix)
}

// isVerbatim reports whether an option is text that a sink stores as it is.
func (r *secretResolver) isVerbatim(op dataflow.Operator, name string) bool {
	if !isFailover(op) {
		sink := r.connectors.SinkOfKind(op.Connector.Kind)
		return op.Kind == dataflow.KindSink && sink != nil && sink.IsVerbatim(name)
	}
	// A graph does not have the kinds of a failover's sinks, so a sink is recognized by its required options.
	ordinal, name, _ := strings.Cut(name, ".")
	missing := func(o spec.Option) bool { return o.Required && op.Connector.Options[ordinal+"."+o.Name] == "" }
	return slices.ContainsFunc(r.connectors.Sinks(), func(s *spec.Sink) bool {
		return s.IsVerbatim(name) && !slices.ContainsFunc(spec.StoredOptions(s.Options), missing)
	})
}

// A redactingLink hides the secrets that a worker process has read since a rotation, which its node may not know.
type redactingLink struct{ control.Link }

func (l redactingLink) Send(m control.Message) { l.Link.Send(mapMessageTexts(m, secret.Redact)) }

// flowSettings returns a copy of the settings for flows, whose steps open the lake by themselves.
func flowSettings(s *secret.Store, all map[string]string) map[string]string {
	all = maps.Clone(all)
	if lake, err := s.Reveal(all["lake.root"]); err == nil { // the same error keeps the agent from starting
		all["lake.root"] = lake
	}
	return all
}

// mapMessageTexts returns a message whose human-readable texts have been passed through rewrite.
func mapMessageTexts(m control.Message, rewrite func(string) string) control.Message {
	switch m := m.(type) {
	case control.Failed:
		m.Reason = rewrite(m.Reason)
		return m
	case control.Prepared:
		m.Refused = rewrite(m.Refused)
		return m
	case control.Declined:
		m.Reason = rewrite(m.Reason)
		return m
	case control.CommitFailed:
		m.Reason = rewrite(m.Reason)
		return m
	case control.Committed:
		m.Result = rewrite(m.Result)
		return m
	case control.Ready:
		m.Notes = slices.Clone(m.Notes)
		for i := range m.Notes {
			m.Notes[i] = rewrite(m.Notes[i])
		}
		return m
	case control.Report:
		m.Operators = slices.Clone(m.Operators)
		for i := range m.Operators {
			op := &m.Operators[i]
			op.HeldBy = secret.WithoutLogin(rewrite(op.HeldBy))
			op.HotKey, op.Outside = rewrite(op.HotKey), rewrite(op.Outside)
			op.Counts, op.Tallies = renamed(op.Counts, rewrite), renamed(op.Tallies, rewrite)
		}
		m.Samples = slices.Clone(m.Samples)
		for i := range m.Samples {
			s := &m.Samples[i]
			s.Rows = slices.Clone(s.Rows)
			for n, row := range s.Rows {
				// Redact before truncating, because a secret that is cut in half would not be recognized.
				s.Rows[n] = truncateRow(rewrite(row))
			}
		}
		return m
	}
	return m
}

func renamed(counts map[string]int64, rewrite func(string) string) map[string]int64 {
	all := make(map[string]int64, len(counts))
	for name, n := range counts {
		all[rewrite(name)] += n
	}
	return all
}

// maxSampleRowBytes is how much of a row of a sample is shown.
const maxSampleRowBytes = 2000

func truncateRow(row string) string {
	if len(strings.TrimSuffix(row, " …")) <= maxSampleRowBytes { // a worker process may have shortened it
		return row
	}
	return strings.ToValidUTF8(row[:maxSampleRowBytes], "") + " …"
}

// sanitize removes secrets from a text that leaves this node. If the text says that the local disk is full, it adds the
// name of the node, which the reader could not tell otherwise.
func (a *agent) sanitize(text string) string {
	if text == "" { // as most texts of a report are
		return ""
	}
	text = a.secrets.Redact(text)
	if !a.isOwnDiskFull(text) {
		return text
	}
	node, _, _ := strings.Cut(a.ledger.Node, ".")
	return fmt.Sprintf("the disk of %s is full: make room for %s there: %s", cmp.Or(node, "the job manager"), a.dir, text)
}

// isOwnDiskFull reports whether a text says that a file in the node's data folder has found no space.
func (a *agent) isOwnDiskFull(text string) bool {
	if !strings.Contains(text, syscall.ENOSPC.Error()) {
		return false
	}
	absolute, _ := filepath.Abs(a.dir) // it has succeeded at the start
	return strings.Contains(text, absolute+"/") || strings.Contains(" "+text, " "+a.dir+"/")
}
