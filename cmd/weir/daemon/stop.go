package daemon

import (
	"context"
	"os"
	"os/signal"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/node"
)

// Suspend stops all jobs with a checkpoint; a second interrupt ends it. again is the
// command that resumes them.
func Suspend(ctx context.Context, c *node.Cluster, out *Status, interrupted <-chan os.Signal, again string) error {
	out.Linef("stopping with a checkpoint; Ctrl-C again exits at once, losing nothing that was committed")
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	done := make(chan error, 1)
	go func() { done <- c.Suspend(ctx) }()
	for began := time.Now(); ; {
		select {
		case err := <-done:
			for _, i := range c.Jobs.Jobs() {
				if n := len(i.Epochs); i.Phase == fsm.Suspended && n > 0 && i.Epochs[n-1].Kind == checkpoint.Suspend {
					out.Linef("%s stopped at checkpoint %d", i.Pipeline, i.Epochs[n-1].Epoch)
				}
			}
			out.Linef("stopped; the next %s resumes", again)
			return err
		case <-interrupted:
			if time.Since(began) > SignalEcho {
				os.Exit(130)
			}
		}
	}
}

// SignalEcho is how long a second signal counts as a copy of the first. Programs such as timeout and npm forward a
// signal that the whole process group has already received.
const SignalEcho = 500 * time.Millisecond

// StopAfterEcho stops catching signals once the echo of the last one is over. It would kill a process that stopped quickly.
func StopAfterEcho(signals chan<- os.Signal) {
	time.AfterFunc(SignalEcho, func() { signal.Stop(signals) })
}
