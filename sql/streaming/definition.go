package streaming

import (
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/deltalake/dialect"
	"github.com/weirstream/weir/internal/secret"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/udf"
)

// definition returns the script of a view: the statements that it needs, and then its own. It also returns the
// Python functions that these call. With redact, credentials in plain text are left out.
func (c *compiler) definition(view *object, redact bool) (string, udf.Bundle) {
	var script strings.Builder
	write := func(s syntax.Statement) { script.WriteString(syntax.Print(s, c.settings.lexing) + ";\n") }
	set := func(key, value string) {
		if value != "" {
			write(&syntax.Set{Option: c.resolved(&syntax.Option{Key: key, Value: value})})
		}
	}
	if c.scope.Dialect == dialect.Spark {
		set(dialectSetting, "spark")
	} else {
		set(dialectSetting, c.settings.dialect)
	}
	if c.scope.NonANSI {
		set(dialect.ANSIKey, "false")
	}
	set(dialect.ZoneKey, c.scope.Zone)
	set(TimeFiltersSetting, string(c.storedTimeFilters(view)))
	for _, key := range []string{ttlSetting, tiesSetting, latenessSetting, OutputModeSetting, ExpirySetting} {
		set(key, c.job.Settings[key])
	}
	if policy := c.job.Settings[errorsSetting]; policy != "" && policy != "fail" { // bad records are not part of the result
		set(errorsSetting, "drop")
	}
	settings := script.String()
	script.Reset()
	needed := map[*object]bool{view: true}
	var objects []*object
	for _, o := range slices.Backward(c.defined) {
		if !needed[o] {
			continue
		}
		objects = append(objects, o)
		for _, read := range o.reads {
			needed[read] = true
		}
	}
	slices.Reverse(objects)
	called := udf.Routines{}
	for _, o := range objects {
		called.Collect(o.statement, c.routines.Find)
	}
	for _, name := range slices.Sorted(maps.Keys(called)) {
		write(syntax.Rewrite(declarationOf(name, called[name]), func(n syntax.Node) syntax.Node {
			if called[name].Settings != nil {
				return n
			}
			return c.published(n, nil, redact) // the options of hints
		}))
	}
	for _, o := range objects {
		s := withoutFreshness(o.statement)
		write(syntax.Rewrite(s, func(n syntax.Node) syntax.Node { return c.published(n, o.table, redact) }))
	}
	used := c.python.scope.CalledBy(script.String(), c.settings.lexing, called)
	return settings + c.python.preamble(used, c.settings.lexing) + script.String(), used
}

// published returns a node of a definition with the values of parameters and without those of secrets. t is the table
// that the statement declares, or nil.
func (c *compiler) published(n syntax.Node, t *table, redact bool) syntax.Node {
	o, ok := n.(*syntax.Option)
	if !ok {
		return n
	}
	if t == nil { // those of a table are resolved
		o = c.resolved(o)
	}
	if !redact {
		return o
	}
	if isSecret(o, t) {
		o.Value = redacted
	}
	o.Value = secret.WithoutPasswords(o.Value)
	if jdbcURL.MatchString(o.Value) {
		o.Value = secret.WithoutCredentials(o.Value)
	}
	return o
}

// redacted stands for a secret value that was written into the file.
const redacted = "${" + secret.Redacted + "}"

var secretName = regexp.MustCompile(`(?i)passw|secret|token|credential|authoriz|cookie|user\.info|jaas|api.?key`)

// isSecret reports whether an option holds a secret itself, and no reference to one.
func isSecret(o *syntax.Option, t *table) bool {
	if o.Value == "" || secret.Refers(o.Value) || strings.HasSuffix(o.Key, "credentials.source") ||
		strings.HasSuffix(o.Key, "oauthbearer.token.endpoint.url") && secret.WithoutCredentials(o.Value) == o.Value {
		return false
	}
	if t == nil {
		return secretName.MatchString(o.Key)
	}
	var options []spec.Option
	if t.source != nil {
		options = t.source.Offered()
	}
	if t.sink != nil {
		options = append(options, t.sink.Offered()...)
	}
	known, _ := optionAt(options, o.Key)
	if t.flavor.connector == "kafka" { // most of its properties only say where the topic is
		return known.Secret && secretName.MatchString(o.Key)
	}
	return known.Secret || t.flavor.captures && secretName.MatchString(o.Key) // as in jdbc.properties.password
}
