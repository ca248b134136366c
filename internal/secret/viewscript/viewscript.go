// Package viewscript keeps credentials out of the script that a materialized view stores in its Delta log, and finds
// those that an earlier version of Weir has stored there.
//
// Concurrency: it has no state. Durability: docs/internals/format/view.md describes ExposedProperty.
package viewscript

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/secret"
	"github.com/weirstream/weir/internal/syntax"
)

// ExposedProperty is the table property that lists the credentials whose values older log entries have.
const ExposedProperty = "weir.view.exposedSecrets"

var (
	credentialOption = regexp.MustCompile(
		`(?i)(^|\.)(password|bearer|hmac|client[._]secret|user[.-]info|jaas\.config)$|` +
			`(^|auth\.|bearer\.)token$|^(headers|parameters|env)\.`)
	// printedOption also finds the options of a script that the value of a secret has made invalid.
	printedOption = regexp.MustCompile(`'([\w.-]+)' = '((?:[^'\\]|''|\\.)*)'`)
	reference     = regexp.MustCompile(`\$\{(?:secret|env):[\w.-]+\??\}`)
)

// Redact returns a script without credentials in plain text. The compiler has removed those of the options that a Spec
// marks as secret. A stored plan may have others: in Flink's aliases, in hints, and in the queries of URLs.
func Redact(script string) string {
	dialect := syntax.Spark
	if strings.HasPrefix(strings.ToLower(script), "set 'sql.dialect' = 'flink'") {
		dialect = syntax.Flink
	}
	statements, _ := syntax.ParseScript(script, dialect) // a Go job may define its view with any text
	for _, s := range statements {
		var root syntax.Node = s
		if view, ok := s.(*syntax.CreateMaterialized); ok { // its properties are public
			root = view.Query
		}
		syntax.Walk(root, func(n syntax.Node) bool {
			if o, ok := n.(*syntax.Option); ok {
				clean := &syntax.Option{Key: o.Key, Value: RedactOption(o.Key, o.Value)}
				script = strings.ReplaceAll(script, syntax.Print(o, dialect), syntax.Print(clean, dialect))
			}
			return true
		})
	}
	return script
}

// FunctionPrefix begins the keys of the settings that hold SQL functions. Like the query, these stay as they are.
const FunctionPrefix = "sql.function."

// RedactOption returns the value of an option without credentials in plain text.
func RedactOption(key, value string) string {
	if strings.HasPrefix(key, FunctionPrefix) {
		return value
	}
	isCredential := credentialOption.MatchString(key) || key == "key" && strings.HasPrefix(value, "-----BEGIN")
	if isCredential && value != "" && !secret.Refers(value) {
		return "${" + secret.Redacted + "}"
	}
	return secret.WithoutCredentials(value)
}

// Exposed returns the value of ExposedProperty for a view whose stored script is replaced by a clean one. recorded is
// its value so far.
func Exposed(recorded, stored, clean string) string {
	if stored == clean {
		return recorded
	}
	names := resolvedIn(stored, clean)
	for _, was := range printedOption.FindAllStringSubmatch(stored, -1) {
		if strings.Contains(clean, was[0]) || RedactOption(was[1], was[2]) == was[2] {
			continue
		}
		var refs []string
		for _, now := range printedOption.FindAllStringSubmatch(clean, -1) {
			if now[1] == was[1] && !strings.Contains(stored, now[0]) {
				refs = append(refs, secret.References(now[2])...)
			}
		}
		if len(refs) == 0 || slices.Contains(refs, secret.Redacted) {
			refs = append(refs, "option "+was[1])
		}
		names = append(names, refs...)
	}
	names = append(names, strings.Split(recorded, ", ")...)
	names = slices.DeleteFunc(names, func(name string) bool { return name == "" || name == secret.Redacted })
	slices.Sort(names)
	return strings.Join(slices.Compact(names), ", ")
}

// resolvedIn returns the references of clean in whose place stored has a value, judging by the text before each.
func resolvedIn(stored, clean string) (refs []string) {
	for _, at := range reference.FindAllStringIndex(clean, -1) {
		ref := clean[at[0]:at[1]]
		// The context is the statement up to the reference, in which other values may differ too.
		context := clean[strings.LastIndexByte(clean[:at[0]], '\n')+1 : at[0]]
		parts := reference.Split(context, -1)
		for i := range parts {
			parts[i] = regexp.QuoteMeta(parts[i])
		}
		found, err := regexp.MatchString("(?s)"+strings.Join(parts, ".*")+"[^']", stored)
		// A version that resolved one reference resolved them all.
		if err == nil && found && !reference.MatchString(stored) && !strings.Contains(stored, context+"secret:") &&
			!strings.Contains(stored, context+"env:") {
			refs = append(refs, secret.References(ref)...)
		}
	}
	return refs
}

// Advice tells the owner of a view what to do about the value of ExposedProperty.
func Advice(view, exposed string) string {
	return fmt.Sprintf("older entries in the Delta log of the view %s contain credentials, which its readers can see: "+
		"unless you have already done so, rotate %s", view, exposed)
}
