package secret

import (
	"bytes"
	"encoding/json"
	"maps"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"
)

var (
	yamlFile = regexp.MustCompile(`(?m)^\x{feff}?(\{ *)?["']?(flow|dag)["']? *:`)
	// keyInComment finds a setting that is commented out.
	keyInComment = regexp.MustCompile(`(?im)#.*\b(?:password|secret|bearer|token): +([^\s,}]+)`)
)

// NamesColumns reports whether the keys below a key of a flow are the names of columns, and not of options.
func NamesColumns(key string) bool {
	return slices.Contains([]string{"fields", "columns", "select", "set", "rename", "aggregate", "tests"}, key)
}

var parameterUse = regexp.MustCompile(`([\w.-]+)["']?\s*[:=]\s*["']?(?:Bearer |Basic )?\$\{([\w.-]+)\}|` +
	`:\$\{([\w.-]+)\}@`)

// CredentialParameters returns the names of the parameters that a flow, a DAG or an SQL file uses as credentials.
func CredentialParameters(text string) (names []string) {
	for _, m := range parameterUse.FindAllStringSubmatch(text, -1) {
		if m[1] == "" || IsCredential(m[1]) {
			names = append(names, m[2]+m[3])
		}
	}
	return names
}

// MaskYAML is Mask for a text that is known to be YAML. It also hides the values that it gives to some parameters.
func MaskYAML(text string, parameters []string) string {
	var document yaml.Node
	if yaml.Unmarshal([]byte(text), &document) != nil {
		return maskText(maskGroup(keyInLine, text, nil), allSeparators)
	}
	parameters = slices.Concat(parameters, CredentialParameters(text))
	changed := map[*yaml.Node]string{}
	var walk func(parent, key string, n *yaml.Node)
	walk = func(parent, key string, n *yaml.Node) {
		if n.Kind == yaml.AliasNode && n.Alias.Kind == yaml.ScalarNode {
			n = n.Alias
		}
		isCredential := IsCredential(key) || parent == "parameters" && slices.Contains(parameters, key)
		switch {
		case NamesColumns(key):
		case n.Kind == yaml.MappingNode:
			for i := 0; i+1 < len(n.Content); i += 2 {
				walk(key, n.Content[i].Value, n.Content[i+1])
			}
		case n.Kind != yaml.ScalarNode:
			for _, child := range n.Content {
				walk(parent, key, child)
			}
		case isCredential && isPlain(n.Value) && n.ShortTag() != "!!null":
			changed[n] = Redacted
		case n.Style != yaml.LiteralStyle || maskText(n.Value, allSeparators) != maskText(n.Value, equalsSigns):
			if masked := maskText(n.Value, allSeparators); masked != n.Value && changed[n] == "" {
				changed[n] = masked
			}
		}
	}
	walk("", "", &document)
	// This covers comments, and blocks of SQL or shell commands without changing their layout. The colons are the
	// document's own, and a key such as password may name a column.
	return maskText(maskGroup(keyInComment, replaceScalars(text, &document, changed), nil), equalsSigns)
}

// keyInLine is the rule for a file that is not valid YAML.
var keyInLine = regexp.MustCompile(`(?im)(?:password|secret|bearer|token|key|authorization)["']?: +(.+)`)

// replaceScalars keeps the layout of the text, because the web console links steps to their lines. That is impossible
// for a value with escapes or several lines, and then it writes the document anew.
func replaceScalars(text string, document *yaml.Node, values map[*yaml.Node]string) string {
	if len(values) == 0 {
		return text
	}
	nodes := slices.Collect(maps.Keys(values))
	slices.SortFunc(nodes, func(a, b *yaml.Node) int { return b.Column - a.Column }) // so that columns stay valid
	lines, inPlace := strings.Split(text, "\n"), true
	for _, n := range nodes {
		if inPlace = inPlace && n.Line <= len(lines) && n.Anchor == ""; inPlace {
			line := []rune(lines[n.Line-1])
			column := min(n.Column-1, len(line))
			rest := string(line[column:])
			inPlace = strings.Contains(rest, n.Value) && strings.Index(rest, n.Value) <= len(`"`)
			lines[n.Line-1] = string(line[:column]) + strings.Replace(rest, n.Value, values[n], 1)
		}
		n.Value, n.Tag = values[n], "!!str"
	}
	if inPlace {
		return strings.Join(lines, "\n")
	}
	var out strings.Builder
	encoder := yaml.NewEncoder(&out)
	encoder.SetIndent(2)
	if encoder.Encode(document) != nil {
		return Redacted
	}
	return out.String()
}

// optionMaps are the fields of JSON documents whose keys users choose. Elsewhere a key such as token is Weir's own.
var optionMaps = []string{"params", "parameters", "user-config", "conf", "settings", "options", "properties", "env"}

// MaskJSON applies Mask to all strings of a valid JSON document, and changes nothing else. isHidden, which may be nil,
// names further values to hide among the options and parameters. The results of tasks are data, and stay.
func MaskJSON(document []byte, isHidden func(value string) bool) []byte {
	var out []byte
	path, copied := []string{""}, 0 // the current key of each open object
	for at := 0; at < len(document); at++ {
		switch document[at] {
		case '{':
			path = append(path, "")
		case '}':
			path = path[:max(len(path)-1, 1)]
		case '"':
			start := at
			for at++; at < len(document)-1 && document[at] != '"'; at++ {
				if document[at] == '\\' {
					at++
				}
			}
			if at >= len(document) {
				continue
			}
			text, last := string(document[start+1:at]), len(path)-1
			if strings.Contains(text, `\`) {
				_ = json.Unmarshal(document[start:at+1], &text) // the document is valid
			}
			masked := text
			switch {
			case bytes.HasPrefix(document[at+1:], []byte(":")):
				path[last] = text
			case slices.Contains(path, "result"):
			case last == 0 || !slices.Contains(optionMaps, strings.ToLower(path[last-1])):
				masked = Mask(text)
			case isHidden != nil && isHidden(text):
				masked = Redacted
			default:
				masked = MaskOption(path[last], text)
			}
			if masked != text {
				out = append(appendEscaped(append(out, document[copied:start+1]...), masked), '"')
				copied = at + 1
			}
		}
	}
	if out == nil {
		return document
	}
	return append(out, document[copied:]...)
}

// Unmask puts the credentials of original back into an edited copy of Mask(original). It does so for each masked line
// that is unchanged, and leaves Redacted in the others.
func Unmask(edited, original string) string {
	before, masked := strings.Split(original, "\n"), strings.Split(Mask(original), "\n")
	lines := strings.Split(edited, "\n")
	if len(before) != len(masked) || !strings.Contains(edited, Redacted) {
		return edited
	}
	// Equal lines can hide different passwords, so they are matched in order, and only if none was added or removed.
	was, now := linesWith(masked), linesWith(lines)
	for line, places := range now {
		if len(places) != len(was[line]) {
			continue
		}
		for i, at := range places {
			lines[at] = before[was[line][i]]
		}
	}
	return strings.Join(lines, "\n")
}

// linesWith returns the indexes of the lines that have Redacted, by their text.
func linesWith(lines []string) map[string][]int {
	places := map[string][]int{}
	for i, line := range lines {
		if strings.Contains(line, Redacted) {
			line = strings.TrimSuffix(line, "\r")
			places[line] = append(places[line], i)
		}
	}
	return places
}
