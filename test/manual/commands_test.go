package manual

import (
	"maps"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
)

// Every weir command and flag that a shell block or a code span names exists.
func TestCommands(t *testing.T) {
	t.Parallel()
	reference := readReference(t)
	for _, p := range readTree(t).pages {
		t.Run(p.path, func(t *testing.T) {
			t.Parallel()
			report(t, commandFaults(t, reference, p))
		})
	}
}

// A usage is what the help of one command lists.
type usage struct {
	subcommands []string
	takesValue  map[string]bool // by flag, with its dashes
}

var (
	flagLine       = regexp.MustCompile(`^ +(?:(-\w), )?(--[\w-]+)( \S)?`)
	subcommandLine = regexp.MustCompile(`^  ([a-z][\w-]*) `)
	commandWord    = regexp.MustCompile(`^[a-z][a-z-]*$`)
	flagWord       = regexp.MustCompile(`^(--[A-Za-z][\w-]*|-[A-Za-z])(.*)`)
)

// usages holds the *usage of each command that was looked up, by the command's words.
var usages sync.Map

// usageOf asks the built weir for the help of a command.
func usageOf(t *testing.T, words []string) *usage {
	name := strings.Join(words, " ")
	if u, ok := usages.Load(name); ok {
		return u.(*usage)
	}
	help, err := newFolder(t).Try("", append(slices.Clone(words), "--help")...)
	_, help, found := strings.Cut(help, "Usage:\n")
	if err != nil || !found {
		t.Fatalf("weir %s --help prints no usage: %v", name, err)
	}
	u := &usage{takesValue: map[string]bool{}}
	section := "Usage:"
	for text := range strings.SplitSeq(help, "\n") {
		flag, subcommand := flagLine.FindStringSubmatch(text), subcommandLine.FindStringSubmatch(text)
		switch {
		case text != "" && text[0] != ' ':
			section = text
		case section == "Usage:" || section == "Examples:" || section == "Aliases:":
		case flag != nil:
			u.takesValue[flag[1]], u.takesValue[flag[2]] = flag[3] != "", flag[3] != ""
		case subcommand != nil:
			u.subcommands = append(u.subcommands, subcommand[1])
		}
	}
	usages.Store(name, u)
	return u
}

var referenceFlag = regexp.MustCompile("^- `(--[\\w-]+)`(?:, `(-\\w)`)?( \\(|:)")

// readReference returns the usages on the generated page of commands, by their headings. A test of cmd/weir keeps that
// page equal to the help.
func readReference(t *testing.T) map[string]*usage {
	u := &usage{takesValue: map[string]bool{}}
	all := map[string]*usage{"weir": u}
	for _, l := range readPage(t, "docs/reference/commands.md").prose {
		title, flag := heading.FindStringSubmatch(l.text), referenceFlag.FindStringSubmatch(l.text)
		switch {
		case title != nil:
			u = &usage{takesValue: map[string]bool{"--help": false}}
			all[title[1]] = u
			words := strings.Fields(title[1])
			if parent := all[strings.Join(words[:len(words)-1], " ")]; parent != nil {
				parent.subcommands = append(parent.subcommands, words[len(words)-1])
			}
		case flag != nil:
			u.takesValue[flag[1]], u.takesValue[flag[2]] = flag[3] != ":", flag[3] != ":"
		case strings.HasPrefix(l.text, "- The [client flags]"):
			maps.Copy(u.takesValue, all["Client flags"].takesValue)
		}
	}
	return all
}

// commandFaults starts weir only for what the reference lacks, such as the flags of weir sql --follow.
func commandFaults(t *testing.T, reference map[string]*usage, p *page) (faults []string) {
	fromHelp := func(words []string) *usage { return usageOf(t, words) }
	fromReference := func(words []string) *usage {
		if u := reference[commandName(words)]; u != nil {
			return u
		}
		return fromHelp(words)
	}
	check := func(firstLine int, script string) {
		for _, cmd := range splitScript(script) {
			args, ok := cmd.weirArguments()
			if !ok || argumentFault(fromReference, args) == "" {
				continue
			}
			if fault := argumentFault(fromHelp, args); fault != "" {
				faults = append(faults, p.at(firstLine+cmd.line-1)+fault)
			}
		}
	}
	for _, b := range p.blocks {
		if b.language == "sh" {
			check(b.line+1, b.text)
		}
	}
	if p.isRecord() { // it may name a command that was considered and rejected
		return faults
	}
	for _, l := range p.prose {
		if !strings.Contains(l.text, "`weir ") {
			continue
		}
		for _, span := range codeSpan.FindAllString(l.text, -1) {
			if strings.HasPrefix(span, "`weir ") {
				check(l.number, strings.Trim(span, "`"))
			}
		}
	}
	return faults
}

func commandName(words []string) string { return strings.Join(append([]string{"weir"}, words...), " ") }

// argumentFault returns the first command or flag among the arguments that weir does not have, or "".
func argumentFault(lookUp func(words []string) *usage, args []string) string {
	var words []string
	if len(args) > 0 && args[0] == "sql" && slices.Contains(args, "--follow") { // it has flags of its own
		words, args = []string{"sql", "--follow"}, args[1:]
	}
	for i := 0; i < len(args) && args[i] != "--"; i++ {
		u := lookUp(words)
		flag := flagWord.FindStringSubmatch(args[i])
		switch {
		case flag != nil:
			takesValue, ok := u.takesValue[flag[1]]
			if !ok {
				return commandName(words) + " has no flag " + flag[1]
			}
			if takesValue && flag[2] == "" {
				i++
			}
		case len(u.subcommands) == 0: // an argument
		case slices.Contains(u.subcommands, args[i]):
			words = append(words, args[i])
		case commandWord.MatchString(args[i]):
			return commandName(words) + " has no command " + args[i]
		default: // a placeholder such as COMMAND, or a redirection
			return ""
		}
	}
	return ""
}

func TestCommandsFindMistakes(t *testing.T) {
	t.Parallel()
	expectFaults(t, commandFaults(t, readReference(t), sample(`~~~sh
weir run a.yaml -p 4 --name=x --checkpoint-interval -1s -- --anything  # weir nonsense
weir lsit
echo 'weir nonsense' | weir topic write a \
  --no-such-flag
cat > notes <<'END'
weir nonsense
END
id=$(WEIR_TOKEN=x bin/weir topic destroy a)
weir sql "select 1 --not-a-flag" -Z
~~~
~weir COMMAND --help~ and ~weir list --al~`)),
		":3: weir has no command lsit", ":4: weir topic write has no flag --no-such-flag", ":9: weir topic has no command destroy",
		":10: weir sql has no flag -Z", ":12: weir list has no flag --al")
}
