package manual

import (
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/test/rig"
)

// patience bounds one command, and the wait for one expected output.
const patience = testenv.Patience

// noCluster is an address at which nothing can listen. It keeps commands away from a cluster at the default port.
const noCluster = "127.0.0.1:0"

// environment returns that of the test without the user's settings for weir, and with the given cluster.
func environment(cluster string) []string { return rig.Environ("WEIR_JOB_MANAGER=" + cluster) }

// A command is one simple command of a shell script.
type command struct {
	line  int      // within the script, from 1
	words []string // with their quotes
	input string   // its here-document
}

var (
	shellToken = regexp.MustCompile(`^(?:[ \t]+|\\\n|#.*|\$\(|[\n|&;()]|(?:'[^']*'|"(?:\\.|[^"\\])*"|\\.|\$[^\s(|&;)]|[^\s|&;()'"\\$])+|.)`)
	hereStart  = regexp.MustCompile(`^<<-?['"]?(\w+)['"]?$`)
	assignment = regexp.MustCompile(`^\w+=`)
)

// splitScript finds the commands of a script. It knows as much of the shell's grammar as a manual needs.
func splitScript(script string) (commands []command) {
	var current command
	here, delimiter := 0, "" // the command that waits for a here-document, and the line that ends it
	for rest := script + "\n"; rest != ""; {
		token := shellToken.FindString(rest)
		number := 1 + strings.Count(script[:len(script)+1-len(rest)], "\n")
		rest = rest[len(token):]
		switch {
		case slices.Contains([]string{"\n", "|", "&", ";", "(", ")", "$("}, token):
			if len(current.words) > 0 {
				commands = append(commands, current)
			}
			current = command{}
			if token == "\n" && delimiter != "" {
				var text string
				text, rest, _ = strings.Cut(rest, "\n"+delimiter+"\n")
				commands[here].input, delimiter = text+"\n", ""
			}
		case strings.TrimSpace(token) == "", token == "\\\n", token[0] == '#':
		default:
			if m := hereStart.FindStringSubmatch(token); m != nil {
				here, delimiter = len(commands), m[1]
			}
			if len(current.words) == 0 {
				current.line = number
			}
			current.words = append(current.words, token)
		}
	}
	return commands
}

// weirArguments returns the arguments of a command that runs weir.
func (c command) weirArguments() (args []string, ok bool) {
	for i, word := range c.words {
		switch {
		case path.Base(word) == "weir":
			return c.words[i+1:], true
		case !assignment.MatchString(word) && !slices.Contains([]string{"sudo", "exec", "time", "if", "then", "do", "until", "while"}, word):
			return nil, false
		}
	}
	return nil, false
}

// writes returns the name of the file that a command such as "cat > a.yaml <<END" creates, or "".
func (c command) writes() string {
	if len(c.words) == 4 && c.words[0] == "cat" && c.words[1] == ">" && c.input != "" {
		return c.words[2]
	}
	return ""
}
