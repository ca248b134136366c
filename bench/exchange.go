package bench

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/weirstream/weir/actors"
	"github.com/weirstream/weir/actors/channel"
	"github.com/weirstream/weir/actors/frame"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/stream/spi"
	"github.com/weirstream/weir/taskmanager/exchange"
)

// ExchangeOptions configures Exchange. All fields are required.
type ExchangeOptions struct {
	Bytes int64                                               // to send over each kind of connection
	Far   func(ctx context.Context, args ...string) *exec.Cmd // a process that calls ExchangeFar with args
}

// ExchangeResult tells what the exchange carries between two processes.
type ExchangeResult struct {
	Bench      string      `json:"bench"`
	Bytes      int64       `json:"bytes"`
	FrameBytes int         `json:"frame_bytes"`
	Unix       ExchangeWay `json:"unix_socket"`
	TCP        ExchangeWay `json:"tcp"`
	Machine    Machine     `json:"machine"`
	Commit     string      `json:"commit"`
}

// An ExchangeWay is what one kind of connection does. CPU time is that of both processes.
type ExchangeWay struct {
	PerSecond float64 `json:"bytes_per_second"`
	PerCPU    float64 `json:"bytes_per_cpu_second"`
}

const (
	exchangeFrame  = 64 << 10 // bytes of a frame
	exchangeTurn   = 4        // frames that are sent at once, as a subtask sends those of its turn
	exchangeWindow = 32       // frames on their way
	exchangeCredit = 16       // frames that are credited at once
)

// Exchange sends frames with checksums to another process, which checks them.
func Exchange(ctx context.Context, o ExchangeOptions) (r ExchangeResult, err error) {
	frames := (o.Bytes/exchangeFrame/exchangeCredit + 1) * exchangeCredit
	r = ExchangeResult{Bench: "exchange", Bytes: frames * exchangeFrame, FrameBytes: exchangeFrame, Machine: ThisMachine(), Commit: Commit()}
	dir, err := os.MkdirTemp("", "weir-bench-*")
	if err != nil {
		return r, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	if r.Unix, err = o.way(ctx, frames, "unix:"+filepath.Join(dir, "near"), "unix:"+filepath.Join(dir, "far")); err != nil {
		return r, fmt.Errorf("over a unix socket: %w", err)
	}
	if r.TCP, err = o.way(ctx, frames, "tcp:127.0.0.1:0", "tcp:127.0.0.1:0"); err != nil {
		return r, fmt.Errorf("over TCP: %w", err)
	}
	return r, nil
}

func (o ExchangeOptions) way(ctx context.Context, frames int64, near, far string) (w ExchangeWay, err error) {
	hub, err := exchange.Listen(exchange.Options{Listen: near})
	if err != nil {
		return w, err
	}
	defer func() { err = errors.Join(err, hub.Close()) }()
	there := o.Far(ctx, far, hub.Address())
	there.Stderr = os.Stderr
	in, err := there.StdinPipe()
	if err != nil {
		return w, err
	}
	out, err := there.StdoutPipe()
	if err != nil {
		return w, err
	}
	if err := there.Start(); err != nil {
		return w, err
	}
	cpu, seconds := time.Duration(0), 0.0
	address, err := bufio.NewReader(out).ReadString('\n')
	if err == nil {
		cpu, seconds, err = sendFrames(ctx, hub, strings.TrimSpace(address), frames)
	}
	if err = errors.Join(err, in.Close(), there.Wait()); err != nil {
		return w, err
	}
	cpu += there.ProcessState.UserTime() + there.ProcessState.SystemTime()
	return ExchangeWay{PerSecond: rate(frames*exchangeFrame, seconds), PerCPU: rate(frames*exchangeFrame, cpu.Seconds())}, nil
}

// sendFrames returns the CPU time of this process and the seconds that went by.
func sendFrames(ctx context.Context, hub *exchange.Hub, to string, frames int64) (cpu time.Duration, seconds float64, err error) {
	credits := make(chan int64, exchangeWindow)
	end, err := newExchangeEnd(hub, to, func(f frame.Frame) error {
		c, err := frame.ParseCredit(f)
		credits <- c.Rows
		return err
	})
	if err != nil {
		return 0, 0, err
	}
	cpu, begin := cpuTime(), clock.Wall().Monotonic()
	row := opaque(bytes.Repeat([]byte("weir"), exchangeFrame)[:exchangeFrame-frame.Overhead-1]) // 1 byte says what it spent
	for sent, back := int64(0), int64(0); back < frames; {
		if sent < frames && sent < back+exchangeWindow {
			b := frame.Buffer(exchangeTurn * exchangeFrame)
			for range exchangeTurn {
				sent++
				if b, err = frame.AppendItem(b, dataflow.ChannelID{}, channel.Item{Kind: channel.Rows, Seq: uint64(sent)}, row); err != nil {
					return 0, 0, err
				}
			}
			end.link.Send(b)
			continue
		}
		select {
		case n := <-credits:
			back += n
		case err := <-end.failed:
			return 0, 0, err
		case <-ctx.Done():
			return 0, 0, ctx.Err()
		}
	}
	return cpuTime() - cpu, (clock.Wall().Monotonic() - begin).Seconds(), nil
}

// ExchangeFar is the other process. It says at which address it listens, and takes frames from the one at from
// until in ends.
func ExchangeFar(listen, from string, in io.Reader, out io.Writer) (err error) {
	hub, err := exchange.Listen(exchange.Options{Listen: listen})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, hub.Close()) }()
	back := make(chan actors.Link, 1)
	var link actors.Link
	seq := uint64(0)
	end, err := newExchangeEnd(hub, from, func(f frame.Frame) error {
		if link == nil {
			link = <-back
		}
		if seq++; f.Seq != seq {
			return &channel.GapError{Want: seq, Got: f.Seq}
		}
		if seq%exchangeCredit == 0 {
			link.Send(frame.AppendCredit(nil, f.Channel, 0, channel.Credit{Rows: exchangeCredit}))
		}
		return nil
	})
	if err != nil {
		return err
	}
	back <- end.link
	if _, err := fmt.Fprintln(out, hub.Address()); err != nil {
		return err
	}
	_, err = io.Copy(io.Discard, in)
	return err
}

// An exchangeEnd is the attempt of either process.
type exchangeEnd struct {
	link   actors.Link
	got    func(frame.Frame) error
	failed chan error
}

func newExchangeEnd(hub *exchange.Hub, to string, got func(frame.Frame) error) (*exchangeEnd, error) {
	e := &exchangeEnd{got: got, failed: make(chan error, 1)}
	near, far := dataflow.SubtaskID{Index: 0}, dataflow.SubtaskID{Index: 1}
	wire := hub.Open(exchange.Key{Job: "exchange"}, map[dataflow.SubtaskID]exchange.Peer{near: {Address: hub.Address()}, far: {Address: to}}, near)
	wire.Attach(e)
	var err error
	e.link, err = wire.Dial(far)
	return e, err
}

// Deliver implements exchange.Attempt.
func (e *exchangeEnd) Deliver(b []byte) error {
	for len(b) > 0 {
		f, n, err := frame.Parse(b)
		if err != nil || n == 0 {
			return cmp.Or(err, io.ErrUnexpectedEOF)
		}
		if err := e.got(f); err != nil {
			return err
		}
		b = b[n:]
	}
	return nil
}

// Fail implements exchange.Attempt.
func (e *exchangeEnd) Fail(_ dataflow.SubtaskID, err error) {
	select {
	case e.failed <- err:
	default: // one reason is enough
	}
}

// opaque is the codec of one item, whatever the batch.
type opaque []byte

// Append implements frame.Codec.
func (o opaque) Append(dst []byte, _ spi.Batch) ([]byte, error) { return append(dst, o...), nil }

// Decode implements frame.Codec.
func (o opaque) Decode([]byte, spi.Batch) (spi.Batch, error) { return nil, errors.ErrUnsupported }
