package ftp

// The FTP library drops the lines of a listing that it cannot parse, and misreads some others. So its entries are
// compared with the lines that the server sent, and the server is asked about each name that is missing or doubtful.

import (
	"errors"
	"io/fs"
	"maps"
	"net"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/jlaffaye/ftp"
)

// An UnknownLine is a line of a listing for which no file was found. Its Name is the line.
type UnknownLine struct{ fileInfo }

// ReadDir lists a folder, sorted by name and followed by any UnknownLine. It follows links. A name that the server
// lists but does not describe has the mode of a link.
func (s *Server) ReadDir(name string) (infos []fs.FileInfo, err error) {
	err = s.do("list", name, func(name string) (err error) {
		if err := s.conn.ChangeDir(name); err != nil { // LIST would take the name for a pattern
			return s.explain(name, err)
		}
		infos, err = s.list(name)
		return err
	})
	return infos, err
}

// entries are those of a folder by name. Of a nil entry, only the name is known.
type entries map[string]*ftp.Entry

func (all entries) set(name string, e *ftp.Entry) {
	if name != "." && name != ".." && name != "/" {
		all[name] = e
	}
}

// noEntry matches blank lines, the total of ls in any language, and the lines of the folder itself and its parent.
var noEntry = regexp.MustCompile(`^\s*$|^\pL+:? [\d.,]+[KMGT]?$|^d.*\s\.\.?$|(<DIR>|;)\s+\.\.?$`)

// list lists the current folder.
func (s *Server) list(folder string) (infos []fs.FileInfo, err error) {
	s.listing = new(strings.Builder)
	parsed, err := s.conn.List("")
	lines := strings.Split(strings.ReplaceAll(s.listing.String(), "\r\n", "\n"), "\n")
	s.listing = nil
	if err != nil {
		return nil, err
	}
	lines = slices.DeleteFunc(lines, noEntry.MatchString)
	all := entries{}
	for _, e := range parsed {
		e.Name = path.Base(e.Name)
		all.set(e.Name, e)
	}
	var unknown []string
	if s.listAll {
		unknown, err = s.completeLIST(all, lines)
	} else {
		all, unknown = completeMLSD(all, lines)
	}
	if err != nil {
		return nil, err
	}
	for _, name := range slices.Sorted(maps.Keys(all)) {
		if e := all[name]; e != nil && e.Type != ftp.EntryTypeLink {
			infos = append(infos, fileInfo{e})
			continue
		}
		info, err := s.stat(path.Join(folder, name))
		if errors.Is(err, fs.ErrNotExist) {
			info = fileInfo{&ftp.Entry{Name: name, Type: ftp.EntryTypeLink}}
		} else if err != nil {
			return nil, err
		}
		infos = append(infos, info)
	}
	for _, line := range unknown {
		infos = append(infos, UnknownLine{fileInfo{&ftp.Entry{Name: line, Type: ftp.EntryTypeLink}}})
	}
	return infos, nil
}

// completeMLSD returns an entry for each line, in which the name follows the first space (RFC 3659).
func completeMLSD(parsed entries, lines []string) (all entries, unknown []string) {
	all = entries{}
	for _, line := range lines {
		facts, name, ok := strings.Cut(line, " ")
		name, facts = path.Base(name), ";"+strings.ToLower(facts)
		has := func(fact string) bool { return strings.Contains(facts, ";"+fact) }
		switch {
		case !ok:
			unknown = append(unknown, line)
		case has("type=cdir"), has("type=pdir"):
		case has("type=dir"):
			all.set(name, &ftp.Entry{Name: name, Type: ftp.EntryTypeFolder})
		case has("type=file") && has("size=") && strings.HasSuffix(facts, ";"):
			all.set(name, parsed[name])
		default:
			all.set(name, nil)
		}
	}
	return all, unknown
}

// completeLIST adds the names of NLST if some lines have no entry, and returns the lines that still have none.
func (s *Server) completeLIST(all entries, lines []string) (unknown []string, err error) {
	padded := entries{} // the space may belong to the name or to the layout
	for name, e := range all {
		if strings.TrimSpace(name) != name {
			padded[name] = e
			delete(all, name)
		}
	}
	if len(all) >= len(lines) {
		return nil, nil
	}
	names, err := s.conn.NameList("")
	if status(err) != 0 { // the server has no NLST
		maps.Copy(all, padded)
	} else if err != nil {
		return nil, err
	}
	for _, name := range names {
		name = path.Base(name)
		all.set(name, all[name])
	}
	if len(all) >= len(lines) {
		return nil, nil
	}
	unused := maps.Clone(all)
	return slices.DeleteFunc(lines, func(line string) bool {
		rest, _, _ := strings.Cut(line, " -> ")
		for ; rest != ""; _, rest, _ = strings.Cut(rest, " ") {
			if _, ok := unused[rest]; ok {
				delete(unused, rest)
				return true
			}
		}
		return false
	}), nil
}

// recorded returns a connection that copies what it reads to s.listing, if that is set.
func (s *Server) recorded(conn net.Conn) net.Conn {
	if s.listing == nil {
		return conn
	}
	return recorder{conn, s.listing}
}

type recorder struct {
	net.Conn
	to *strings.Builder
}

func (r recorder) Read(p []byte) (int, error) {
	n, err := r.Conn.Read(p)
	r.to.Write(p[:n])
	return n, err
}
