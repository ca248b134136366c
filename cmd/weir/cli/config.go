package cli

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"go.yaml.in/yaml/v3"

	"github.com/weirstream/weir/dataflow"
)

// configFlag names the file that ByFile reads.
const configFlag = "config"

// ByFile lets every flag of cmd be a key of a YAML file and a WEIR_ variable as well. What
// the command line says counts before the variable, and that before the file.
func ByFile(cmd *cobra.Command) {
	cmd.Flags().String(configFlag, "", "YAML file whose keys are the flags here; each is also a variable: WEIR_KEEP_JOBS is --keep-jobs")
	run := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if path := cmd.Flags().Lookup(configFlag).Value.String(); path != "" {
			if err := readConfig(cmd.Flags(), path); err != nil {
				return err
			}
		}
		return run(cmd, args)
	}
	ByVariable(cmd)
}

// ByVariable lets flags of cmd be WEIR_ variables: those named, or all.
func ByVariable(cmd *cobra.Command, names ...string) {
	for _, name := range names {
		if f := cmd.Flag(name); f != nil && !strings.Contains(f.Usage, Variable(name)) {
			f.Usage += " ($" + Variable(name) + ")"
		}
	}
	run := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		var errs []error
		cmd.Flags().VisitAll(func(f *pflag.Flag) {
			name := Variable(f.Name)
			text, ok := os.LookupEnv(name)
			if !ok || f.Changed || f.Name == "help" || len(names) > 0 && !slices.Contains(names, f.Name) {
				return
			}
			if err := set(cmd.Flags(), f, strings.Split(text, "\n")); err != nil {
				errs = append(errs, fmt.Errorf("%s=%s: %w", name, text, err))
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
	if m := wrongValue.FindStringSubmatch(err.Error()); m != nil {
		return whyWrong(m)
	}
	return err
}

// readConfig sets the flags that nothing else did. All mistakes are told at once.
func readConfig(flags *pflag.FlagSet, path string) error {
	b, err := os.ReadFile(path)
	if err != nil {
		return fmt.Errorf("--%s: %w", configFlag, err)
	}
	var doc yaml.Node
	if err := yaml.Unmarshal(b, &doc); err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	if len(doc.Content) == 0 {
		return nil // it is empty
	}
	root := doc.Content[0]
	if root.Kind != yaml.MappingNode {
		return fmt.Errorf("%s:%d: want keys with values, such as dir: ./data", path, root.Line)
	}
	var errs []error
	said := map[string]int{}
	for i := 0; i < len(root.Content); i += 2 {
		key, value := root.Content[i], root.Content[i+1]
		f := flags.Lookup(key.Value)
		var err error
		switch {
		case f == nil || key.Value == configFlag || key.Value == "help":
			err = fmt.Errorf("unknown key %q%s", key.Value, nearestKey(flags, key.Value))
		case said[key.Value] > 0:
			err = fmt.Errorf("%s is there twice, in line %d too", key.Value, said[key.Value])
		case !f.Changed:
			err = setKey(flags, f, value)
		}
		said[key.Value] = key.Line
		if err != nil {
			errs = append(errs, fmt.Errorf("%s:%d: %w", path, key.Line, err))
		}
	}
	return errors.Join(errs...)
}

func setKey(flags *pflag.FlagSet, f *pflag.Flag, value *yaml.Node) error {
	_, many := f.Value.(pflag.SliceValue)
	var texts []string
	switch {
	case value.Kind == yaml.ScalarNode:
		texts = []string{value.Value}
	case value.Kind == yaml.SequenceNode && many:
		for _, v := range value.Content {
			texts = append(texts, v.Value)
		}
	case value.Kind == yaml.MappingNode && many:
		for i := 0; i < len(value.Content); i += 2 {
			texts = append(texts, value.Content[i].Value+"="+value.Content[i+1].Value)
		}
	default:
		return fmt.Errorf("%s takes one value", f.Name)
	}
	if err := set(flags, f, texts); err != nil {
		return fmt.Errorf("%s: %s: %w", f.Name, strings.Join(texts, ", "), err)
	}
	return nil
}

func nearestKey(flags *pflag.FlagSet, key string) string {
	var known []string
	flags.VisitAll(func(f *pflag.Flag) {
		if f.Name != configFlag && f.Name != "help" {
			known = append(known, f.Name)
		}
	})
	if near := dataflow.Nearest(key, known); near != "" {
		return fmt.Sprintf(": did you mean %s?", near)
	}
	return ": the flags of the command are the keys, --help lists them"
}
