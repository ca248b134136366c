package hdfs

import (
	"errors"
	"io"
	"os"
)

// maxSpool bounds the local disk space of one upload.
const maxSpool = 1 << 30

// A replay reads a body, and can start over. It copies a body that cannot seek to a temporary file. If that fails,
// reading continues and only rewind fails.
type replay struct {
	body   io.Reader
	seeker io.Seeker // nil: the body is spooled
	offset int64     // bytes read since the last rewind

	spool    *os.File
	spooled  int64
	spoolErr error
}

func newReplay(body io.Reader) *replay {
	r := &replay{body: body}
	if seeker, ok := body.(io.Seeker); ok {
		if _, err := seeker.Seek(0, io.SeekCurrent); err == nil { // a file may be a pipe
			r.seeker = seeker
			return r
		}
	}
	if r.spool, r.spoolErr = os.CreateTemp("", "weir-hdfs-"); r.spoolErr == nil {
		_ = os.Remove(r.spool.Name()) // so that a crash leaves nothing
	}
	return r
}

func (r *replay) Read(p []byte) (n int, err error) {
	if r.offset < r.spooled {
		n, err = r.spool.ReadAt(p[:min(int64(len(p)), r.spooled-r.offset)], r.offset)
		r.offset += int64(n)
		return n, err
	}
	n, err = r.body.Read(p)
	r.offset += int64(n)
	switch {
	case r.seeker != nil || r.spoolErr != nil:
	case r.offset > maxSpool:
		r.spoolErr = errors.New("it is a stream of more than 1 GiB")
	default:
		_, r.spoolErr = r.spool.Write(p[:n])
		r.spooled = r.offset
	}
	return n, err
}

// rewind returns to the first byte. After an error, r must not be read.
func (r *replay) rewind() error {
	err := r.spoolErr
	if r.seeker != nil {
		_, err = r.seeker.Seek(-r.offset, io.SeekCurrent)
	}
	r.offset = 0
	return err
}

func (r *replay) close() {
	if r.spool != nil {
		_ = r.spool.Close()
		_ = os.Remove(r.spool.Name()) // Windows does not remove an open file
	}
}
