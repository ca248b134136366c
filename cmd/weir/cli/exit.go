package cli

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"syscall"
)

// An ExitError ends the process with a code. The command has already printed the reason.
type ExitError struct{ Code int }

func (e ExitError) Error() string { return fmt.Sprintf("exit %d", e.Code) }

// UntilEnd returns a context that ends when the process is asked to.
func UntilEnd(ctx context.Context) (context.Context, context.CancelFunc) {
	return signal.NotifyContext(ctx, os.Interrupt, syscall.SIGTERM)
}
