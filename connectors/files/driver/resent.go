package driver

import (
	"hash/crc32"
	"io/fs"

	filesdecl "github.com/weirstream/weir/connectors/files"
)

// A stamp is what a listing says about the content of a file.
type stamp struct {
	size int64
	mod  int64  // Unix microseconds; 0: unknown
	tag  uint32 // the CRC-32 of an object's ETag; 0: unknown
}

func stampOf(info fs.FileInfo) stamp {
	s := stamp{size: info.Size(), mod: max(info.ModTime().UnixMicro(), 0)}
	if object, ok := info.(objectInfo); ok {
		s.tag = crc32.ChecksumIEEE([]byte(object.info.ETag))
	}
	return s
}

// overwrites reports whether a file was written without growing. An earlier time does not count, because uploaders
// restore the original time at the end, and FTP lists old files without their time of day.
func (s stamp) overwrites(old stamp) bool {
	if s.size != old.size {
		return s.size < old.size
	}
	return s.size > 0 && (old.mod != 0 && s.mod > old.mod || old.tag != 0 && s.tag != old.tag)
}

// compareStamp reports a file that was sent again under its name, with after: keep. The caller holds mu.
func (r *reader) compareStamp(s *split, now stamp, replaced bool) {
	resent := false
	switch {
	case now.size > s.size: // a visit compares its content
	case s.resent:
		resent = now.overwrites(s.stamp) || now.size > s.stamp.size
	default: // one listing with a smaller size may be older than the last visit
		resent = now.overwrites(s.stamp) || replaced || now == s.stamp && now.size < s.size
	}
	if resent && now.size == s.size {
		if writing, _ := r.disk.Writing(s.path); writing { // an append changes the time before the size
			return
		}
	}
	s.stamp = now
	if resent {
		r.reportResent(s)
	}
}

// reportResent counts and logs a file that was overwritten after it was read. The caller holds mu.
func (r *reader) reportResent(s *split) {
	s.resent, s.overwritten = true, true
	outcome := "is read again from its start"
	if r.after == afterKeep {
		outcome = "is not read again: send new content under a new name, or set after"
	}
	r.env.Log.Warn("files source: a file was overwritten after it was read, and "+outcome, "path", s.path)
	r.env.Count(filesdecl.ResentFiles, 1)
}
