package kernel

import "github.com/weirstream/weir/stream/spi"

// A Buffer is the code of one subtask of an operator that holds rows back until the next barrier.
type Buffer struct {
	Process ManyFunc
	Holding func() bool
	Release func(e *Emission, room int) (done bool, err error)
	Bytes   func() int64
	Close   func()
}

// processBuffered is the runner of such an operator.
type processBuffered struct {
	processMany
	open   func(dir string) Buffer
	buffer Buffer
}

// NewProcessBuffered makes the runner of one subtask.
func NewProcessBuffered(in, out RowType, open func(dir string) Buffer, sides *Sides) spi.Runner {
	many := processMany{unary: unary{in: in}, out: Emission{Sides: sides, Main: NewPort(0, out)}}
	return &processBuffered{processMany: many, open: open}
}

// Open implements spi.Runner.
func (p *processBuffered) Open(h spi.Host, _ []byte) error {
	dir := ""
	if s, ok := h.(spi.Spiller); ok {
		dir = s.SpillDir()
	}
	p.buffer = p.open(dir)
	p.H, p.out.Host, p.f = h, h, p.buffer.Process
	return nil
}

// Holding implements spi.Releaser.
func (p *processBuffered) Holding() bool { return p.buffer.Holding() }

// Release implements spi.Releaser.
func (p *processBuffered) Release() (done bool, err error) {
	room := p.out.Sides.Room(p.H, min(outputRows, p.out.Main.Room(p.H)))
	if room == 0 || !p.Holding() {
		return !p.Holding(), nil
	}
	done, err = p.buffer.Release(&p.out, room)
	p.out.Main.Flush(p.H)
	p.out.Sides.Flush(p.H)
	return done, err
}

// End implements spi.Runner.
func (p *processBuffered) End() (done bool, err error) { return p.Release() }

// Memory implements spi.Runner. None of it is dirty, because no freeze would free it.
func (p *processBuffered) Memory() (total, dirty int64) { return p.buffer.Bytes(), 0 }

// Discard implements spi.Buffer.
func (p *processBuffered) Discard() {
	if p.buffer.Close != nil { // it was opened
		p.buffer.Close()
	}
}
