package clitest

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"
)

// Faults notices each way in which help can be incomplete or wrong.
func TestFaults(t *testing.T) {
	for _, tt := range []struct{ name, long, usage, example, want string }{
		{"complete", "Runs.", "name", "echo | weir run -n '--x y' \\\n --name=a -- --other # --none", ""},
		{"no description", "", "name", "weir run", "no description"},
		{"no usage of a flag", "Runs.", "", "weir run", "--name has no usage text"},
		{"no example", "Runs.", "name", "", "no example"},
		{"example of another command", "Runs.", "name", "weir", "no example"},
		{"unknown command", "Runs.", "name", "weir run\nweir walk", "weir has no command walk"},
		{"unknown flag", "Runs.", "name", "weir run x \\\n --nmae y", "weir run has no flag --nmae"},
		{"missing value", "Runs.", "name", "weir run --name", "--name needs a value"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			root := &cobra.Command{Use: "weir", Short: "Weir", Long: "Weir.", Example: "weir run"}
			run := &cobra.Command{Use: "run", Short: "Run", Long: tt.long, Example: tt.example}
			run.Flags().StringP("name", "n", "", tt.usage)
			root.AddCommand(run, &cobra.Command{Use: "secret", Hidden: true})
			got := strings.Join(Describe("weir", root).Faults(), "\n")
			if !strings.Contains(got, tt.want) || (got == "") != (tt.want == "") {
				t.Errorf("faults %q, want %q", got, tt.want)
			}
		})
	}
}
