package bench

import (
	"context"
	"flag"
	"os"
	"os/exec"
	"testing"

	"github.com/weirstream/weir/internal/testenv"
)

// Frames reach another process in order and are credited, over each kind of connection.
func TestExchange(t *testing.T) {
	r, err := Exchange(t.Context(), ExchangeOptions{Bytes: 20 << 20, Far: func(ctx context.Context, args ...string) *exec.Cmd {
		return exec.CommandContext(ctx, os.Args[0], append([]string{"-test.run=^TestExchangeFar$"}, args...)...)
	}})
	if err != nil {
		t.Fatal(err)
	}
	if r.Bytes < 20<<20 || r.Unix.PerSecond <= 0 || r.TCP.PerCPU <= 0 {
		t.Errorf("got %+v", r)
	}
}

func TestExchangeFar(t *testing.T) {
	if flag.NArg() != 2 {
		testenv.NotApplicable(t, "it is the other process of TestExchange")
	}
	if err := ExchangeFar(flag.Arg(0), flag.Arg(1), os.Stdin, os.Stdout); err != nil {
		t.Error(err)
	}
}
