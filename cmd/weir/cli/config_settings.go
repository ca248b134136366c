package cli

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/pflag"
	"go.yaml.in/yaml/v3"
)

// settingsFlag takes KEY=VALUE settings. Their values may be passwords: no error repeats one.
const settingsFlag = "set"

func isSettings(f *pflag.Flag) bool {
	_, many := f.Value.(pflag.SliceValue)
	return many && f.Name == settingsFlag
}

func isPair(text string) bool { return strings.Index(text, "=") > 0 }

// addSettings gives f the pairs whose keys it does not have yet.
func addSettings(f *pflag.Flag, pairs []string) error {
	value := f.Value.(pflag.SliceValue)
	has := value.GetSlice()
	pairs = slices.DeleteFunc(pairs, func(pair string) bool {
		key, _, _ := strings.Cut(pair, "=")
		return slices.ContainsFunc(has, func(other string) bool { return strings.HasPrefix(other, key+"=") })
	})
	return value.Replace(append(pairs, has...))
}

// settingsByVariable adds the settings of a variable, one in each line.
func settingsByVariable(f *pflag.Flag, text string) error {
	var pairs []string
	for i, line := range strings.Split(text, "\n") {
		if isPair(line) {
			pairs = append(pairs, line)
		} else if line != "" {
			return fmt.Errorf("%s: line %d: want KEY=VALUE", Variable(f.Name), i+1)
		}
	}
	return addSettings(f, pairs)
}

// settingsByFile adds the settings of a file: a map, or one KEY=VALUE, or a list of such.
func settingsByFile(f *pflag.Flag, path string, n *yaml.Node) error {
	s := fileSettings{path: path, lines: map[string]int{}}
	switch {
	case n.Kind == yaml.MappingNode:
		s.readMap("", n)
	case n.Kind == yaml.SequenceNode:
		s.readPairs(n.Content...)
	case !isNull(n):
		s.readPairs(n)
	}
	return errors.Join(append(s.errs, addSettings(f, s.pairs))...)
}

// fileSettings gathers the settings of a file, and its mistakes.
type fileSettings struct {
	path  string
	pairs []string
	lines map[string]int // by dotted key
	errs  []error
}

func (s *fileSettings) refuse(at *yaml.Node, format string, args ...any) {
	s.errs = append(s.errs, fmt.Errorf("%s:%d: %s: %s", s.path, at.Line, settingsFlag, fmt.Sprintf(format, args...)))
}

func (s *fileSettings) readPairs(nodes ...*yaml.Node) {
	for _, n := range nodes {
		if texts, err := scalars(n); err == nil && isPair(texts[0]) {
			s.pairs = append(s.pairs, texts[0])
		} else {
			s.refuse(n, "want KEY=VALUE, or lines of KEY: VALUE without a dash")
		}
	}
}

// readMap makes dotted keys of nested maps.
func (s *fileSettings) readMap(prefix string, n *yaml.Node) {
	for entry := range slices.Chunk(n.Content, 2) {
		key, value := resolve(entry[0]), resolve(entry[1])
		name := prefix + key.Value
		switch {
		case key.ShortTag() == "!!merge":
			s.refuse(key, "<< is not read: write the keys out, or make the alias the whole value")
		case key.Value == "" || strings.Contains(key.Value, "="):
			s.refuse(key, "want KEY: VALUE, with a name without = as the key")
		case value.Kind == yaml.MappingNode && len(value.Content) == 0:
			s.refuse(key, "%s has no keys: give some, or leave it out", name)
		case value.Kind == yaml.MappingNode:
			s.readMap(name+".", value)
		case s.lines[name] > 0:
			s.refuse(key, "%s is there twice, in line %d too: keep one", name, s.lines[name])
		case isBlank(value) && n.Style&yaml.FlowStyle == 0:
			s.pairs, s.lines[name] = append(s.pairs, name+"="), key.Line
		default:
			if text, err := settingText(value); err != nil {
				s.refuse(key, "%v", err) // without the key, which is what YAML makes of a password in braces
			} else {
				s.pairs, s.lines[name] = append(s.pairs, name+"="+text), key.Line
			}
		}
	}
}

// settingText returns a value, or those of a list with commas between them.
func settingText(n *yaml.Node) (string, error) {
	list, nodes := n.Kind == yaml.SequenceNode, []*yaml.Node{n}
	if list {
		nodes = n.Content
	}
	texts, err := scalars(nodes...)
	if list && strings.Contains(strings.Join(texts, ""), ",") {
		return "", errors.New("an item with a comma would become two: write the whole list as one text in quotes")
	}
	return strings.Join(texts, ","), err
}
