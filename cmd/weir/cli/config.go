package cli

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"go.yaml.in/yaml/v3"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/charset"
	"github.com/weirstream/weir/internal/yamlfile"
)

// configFlag names the file that ByFile reads.
const configFlag = "config"

// byVariable is the annotation of a flag that has its value from a variable.
const byVariable = "weir-by-variable"

// hasVariable is the annotation of a flag that a variable can set.
const hasVariable = "weir-has-variable"

// ByFile lets every flag of cmd be a key of a YAML file and a WEIR_ variable as well. What
// the command line says counts before the variable, and that before the file; of --set, key by key.
func ByFile(cmd *cobra.Command) {
	cmd.Flags().String(configFlag, "", "YAML configuration file whose keys are the names of these flags; each flag is also an environment variable, such as WEIR_DIR for --dir")
	run := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		noteMistyped(cmd)
		if path := cmd.Flags().Lookup(configFlag).Value.String(); path != "" {
			if err := readConfig(cmd.Flags(), path, cmd.ErrOrStderr()); err != nil {
				return err
			}
		}
		cmd.Flags().VisitAll(trimList)
		return run(cmd, args)
	}
	ByVariable(cmd)
}

// trimList takes out the spaces that people put behind the commas of a list.
func trimList(f *pflag.Flag) {
	if list, ok := f.Value.(pflag.SliceValue); ok && f.Value.Type() == "stringSlice" {
		all := slices.Clone(list.GetSlice())
		for i := range all {
			all[i] = strings.TrimSpace(all[i])
		}
		_ = list.Replace(all) // texts are not parsed
	}
}

// noteMistyped names variables that are nearly a flag of cmd. It refuses none: they may be meant for jobs, or be
// Kubernetes' names for a service.
func noteMistyped(cmd *cobra.Command) {
	for _, pair := range os.Environ() {
		name, _, _ := strings.Cut(pair, "=")
		rest, ours := strings.CutPrefix(name, Variable(""))
		key := strings.ToLower(strings.ReplaceAll(rest, "_", "-"))
		takes := func(c *cobra.Command) bool { return c.Flag(key) != nil && Variable(key) == name }
		if !ours || takes(cmd) || slices.ContainsFunc(cmd.Root().Commands(), takes) {
			continue
		}
		const slips = 2 // letters more or fewer; a longer name that has a key in it is another one
		if near := dataflow.Nearest(key, keysOf(cmd.Flags())); near != "" && max(len(near)-len(key), len(key)-len(near)) <= slips {
			fmt.Fprintf(cmd.ErrOrStderr(), "weir: the variable %s is not used: did you mean %s?\n", name, Variable(near))
		}
	}
}

// NameVariables says in the help that WEIR_ variables set flags of cmd: those named, or all. It does not read them.
func NameVariables(cmd *cobra.Command, names ...string) {
	mark := func(f *pflag.Flag) {
		_ = cmd.Flags().SetAnnotation(f.Name, hasVariable, nil) // it fails for unknown flags only
	}
	if len(names) == 0 {
		cmd.Flags().VisitAll(mark)
	}
	for _, name := range names {
		f := cmd.Flag(name)
		if f == nil {
			continue
		}
		mark(f)
		if variable := Variable(name); !strings.Contains(f.Usage, variable) {
			f.Usage += " ($" + variable + ")"
		}
	}
}

// ByVariable lets flags of cmd be WEIR_ variables: those named, or all.
func ByVariable(cmd *cobra.Command, names ...string) {
	NameVariables(cmd, names...)
	run := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		var errs []error
		cmd.Flags().VisitAll(func(f *pflag.Flag) {
			name := Variable(f.Name)
			text, ok := os.LookupEnv(name)
			if !ok || settled(f) || f.Name == "help" || len(names) > 0 && !slices.Contains(names, f.Name) {
				return
			}
			if isSettings(f) {
				errs = append(errs, settingsByVariable(f, text))
			} else if err := set(cmd.Flags(), f, strings.Split(text, "\n")); err != nil {
				errs = append(errs, fmt.Errorf("%s=%s: %w", name, text, err))
			} else {
				errs = append(errs, cmd.Flags().SetAnnotation(f.Name, byVariable, []string{name}))
			}
		})
		if err := errors.Join(errs...); err != nil {
			return err
		}
		return run(cmd, args)
	}
}

// Variable returns the one that says what a flag says.
func Variable(flag string) string {
	return "WEIR_" + strings.ToUpper(strings.ReplaceAll(flag, "-", "_"))
}

// VariableOf returns the environment variable that can set f, or "" if there is none.
func VariableOf(f *pflag.Flag) string {
	if _, ok := f.Annotations[hasVariable]; !ok {
		return ""
	}
	return Variable(f.Name)
}

// settled reports whether f has all its value from what counts more.
func settled(f *pflag.Flag) bool { return f.Changed && !isSettings(f) }

// set gives a flag its value: one text, or more where it may be repeated.
func set(flags *pflag.FlagSet, f *pflag.Flag, texts []string) error {
	if _, many := f.Value.(pflag.SliceValue); !many {
		texts = []string{strings.Join(texts, "\n")}
	}
	for _, text := range texts {
		if err := flags.Set(f.Name, text); err != nil {
			return reason(err)
		}
	}
	return nil
}

// reason leaves out the flag that a value was refused for.
func reason(err error) error {
	if wrong, ok := errors.AsType[*pflag.InvalidValueError](err); ok {
		return whyWrong(wrong)
	}
	return err
}

// readConfig sets the flags that nothing else did. All mistakes are told at once. notes hears of keys that a variable
// overrules, for that may have been set for other commands.
func readConfig(flags *pflag.FlagSet, path string, notes io.Writer) error {
	b, err := charset.ReadFile(path)
	if err != nil {
		return fmt.Errorf("--%s: %w", configFlag, err)
	}
	root, err := document(path, b)
	if root == nil {
		return err
	}
	if root.Kind != yaml.MappingNode {
		return fmt.Errorf("%s:%d: want keys with values, such as dir: ./data", path, root.Line)
	}
	var errs []error
	said := map[string]int{}
	for i := 0; i < len(root.Content); i += 2 {
		key, value := resolve(root.Content[i]), resolve(root.Content[i+1])
		f := flags.Lookup(key.Value)
		var err error
		switch {
		case f == nil || key.Value == configFlag || key.Value == "help":
			err = fmt.Errorf("unknown key %q%s", key.Value, nearestKey(flags, key.Value))
		case said[key.Value] > 0:
			err = fmt.Errorf("%s is there twice, in line %d too", key.Value, said[key.Value])
		case isSettings(f):
			errs = append(errs, settingsByFile(f, path, value))
		case !f.Changed:
			err = setKey(flags, f, value)
		case f.Annotations[byVariable] != nil:
			fmt.Fprintf(notes, "weir: %s:%d: %s is ignored because the variable %s is set\n", path, key.Line, f.Name, Variable(f.Name))
		}
		said[key.Value] = key.Line
		if err != nil {
			errs = append(errs, fmt.Errorf("%s:%d: %w", path, key.Line, err))
		}
	}
	return errors.Join(errs...)
}

// maxAliasValues is lower than for other files, because each value becomes a setting with all keys above it in its name.
const maxAliasValues = 10_000

// document returns the one document of a file; nil if it is empty.
func document(path string, b []byte) (root *yaml.Node, err error) {
	for d := yaml.NewDecoder(bytes.NewReader(b)); ; {
		var doc yaml.Node
		switch err := d.Decode(&doc); {
		case errors.Is(err, io.EOF):
			return root, nil
		case err != nil:
			return nil, syntaxError(path, b, err)
		case len(doc.Content) == 0 || isNull(doc.Content[0]):
		case root != nil:
			return nil, fmt.Errorf("%s:%d: a second document begins: take out the --- before its keys", path, doc.Line)
		default:
			root = doc.Content[0]
			if err := yamlfile.CheckAliases(root, maxAliasValues); err != nil {
				return nil, fmt.Errorf("%s:%d: %s%w", path, err.Alias.Line, keyAt(root, err.Alias.Line), err)
			}
		}
	}
}

// keyAt returns the top-level key that a line belongs to, followed by a colon, or "" if there is none.
func keyAt(root *yaml.Node, line int) (name string) {
	for key := range yamlfile.Pairs(root) {
		if key.Line <= line {
			name = key.Value + ": "
		}
	}
	return name
}

// syntaxError words an error of the YAML library, which has only text. It leaves out the name of an alias without an
// anchor, because that may be a password, and adds its line, which the library does not give.
func syntaxError(path string, b []byte, err error) error {
	if !strings.Contains(err.Error(), "unknown anchor") {
		return fmt.Errorf("%s: %w", path, err)
	}
	if quoted := strings.Split(err.Error(), "'"); len(quoted) > 1 {
		if before, _, ok := strings.Cut(string(b), "*"+quoted[1]); ok {
			path += fmt.Sprintf(":%d", 1+strings.Count(before, "\n"))
		}
	}
	return fmt.Errorf("%s: an alias has no anchor: put a value that begins with * in quotes", path)
}

// resolve returns what an alias stands for, at the line of the alias, and other nodes as they are.
func resolve(n *yaml.Node) *yaml.Node {
	if n.Kind != yaml.AliasNode {
		return n
	}
	meant := *n.Alias
	meant.Line = n.Line
	return &meant
}

func isNull(n *yaml.Node) bool { return n.ShortTag() == "!!null" }

// isBlank reports whether nothing stands behind a key, which is an empty text.
func isBlank(n *yaml.Node) bool { return isNull(n) && n.Value == "" }

// scalars returns the text of each node. Its errors repeat none.
func scalars(nodes ...*yaml.Node) (texts []string, err error) {
	for _, n := range nodes {
		switch n = resolve(n); {
		case n.Kind != yaml.ScalarNode:
			return nil, errors.New("found a list or a map where one value is expected: write the value, in quotes if it begins with [ or {")
		case isNull(n):
			return nil, errors.New(`a value is missing: give one, "" for an empty one, or leave it out`)
		case !strings.HasPrefix(n.ShortTag(), "!!"):
			return nil, errors.New("tags are not read: put a value that begins with ! in quotes")
		}
		texts = append(texts, n.Value)
	}
	return texts, nil
}

func setKey(flags *pflag.FlagSet, f *pflag.Flag, value *yaml.Node) error {
	_, many := f.Value.(pflag.SliceValue)
	nodes := value.Content
	switch {
	case many && isNull(value): // a list of nothing
	case isBlank(value) && f.Value.Type() == "string":
		return flags.Set(f.Name, "")
	case value.Kind == yaml.ScalarNode:
		nodes = []*yaml.Node{value}
	case !many:
		return fmt.Errorf("%s takes one value", f.Name)
	}
	if isNull(value) && f.DefValue == "" {
		return nil // empty or as by default: here both are the same
	}
	texts, err := scalars(nodes...)
	if err != nil {
		return fmt.Errorf("%s: %w", f.Name, err)
	}
	if value.Kind == yaml.MappingNode {
		var pairs []string
		for pair := range slices.Chunk(texts, 2) {
			pairs = append(pairs, strings.Join(pair, "="))
		}
		texts = pairs
	}
	if err := set(flags, f, texts); err != nil {
		return fmt.Errorf("%s: %s: %w", f.Name, strings.Join(texts, ", "), err)
	}
	return nil
}

// keysOf returns those that a file may have.
func keysOf(flags *pflag.FlagSet) (known []string) {
	flags.VisitAll(func(f *pflag.Flag) {
		if f.Name != configFlag && f.Name != "help" {
			known = append(known, f.Name)
		}
	})
	return known
}

func nearestKey(flags *pflag.FlagSet, key string) string {
	if near := dataflow.Nearest(key, keysOf(flags)); near != "" {
		return fmt.Sprintf(": did you mean %s?", near)
	}
	return ": the flags of the command are the keys, --help lists them"
}
