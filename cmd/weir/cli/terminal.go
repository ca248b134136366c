package cli

import (
	"bufio"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"
)

// FirstLine leaves out the stack of a panic, which weir info shows.
func FirstLine(text string) string {
	line, _, _ := strings.Cut(text, "\n")
	return line
}

// Consents asks the user at a terminal whether to go on.
func Consents(cmd *cobra.Command) bool {
	in, ok := cmd.InOrStdin().(*os.File)
	if !ok || !IsTerminal(in) || !IsTerminal(cmd.OutOrStdout()) {
		return false
	}
	fmt.Fprint(cmd.ErrOrStderr(), "Some steps need consent. Type yes to apply the plan: ")
	answer, _ := bufio.NewReader(in).ReadString('\n') // the end of the input is no consent
	return strings.TrimSpace(answer) == "yes"
}

// SlowBuild returns a pack.BuildOptions.Compiling that reports progress every few seconds.
// A build that only compiles a changed job says nothing.
func SlowBuild(p *Progress, dir string, now func() time.Time) func(compiled, linked int) {
	const fewPackages, every = 10, 5 * time.Second
	var shown time.Time
	return func(compiled, linked int) {
		if compiled <= fewPackages || now().Sub(shown) < every {
			return
		}
		if shown.IsZero() {
			p.Linef("building %s: only the first build is slow; later builds compile only what changed", dir)
		}
		shown = now()
		p.Show(shown, fmt.Sprintf("building %s: compiled %d of at most %d packages", dir, compiled, linked))
	}
}
