package pack

import (
	"archive/zip"
	"fmt"
	"path"
	"slices"
	"strings"
)

// This file protects against zip bombs. Some entries of a pack are read into memory, partly before the pack's signature
// is checked, so their size is limited. Plugins and executables are streamed to disk and are not limited here.

// maxTextBytes is the size limit of each entry that is read into memory.
const maxTextBytes = 64 << 20

// checkSizes refuses a pack in which such an entry is too large. The declared size can be trusted, because package zip
// reads no more than that.
func checkSizes(z *zip.Reader) error {
	for _, f := range z.File {
		name := path.Base(strings.ReplaceAll(f.Name, `\`, "/")) // zip.Reader.Open normalizes names too
		if f.UncompressedSize64 > maxTextBytes && slices.Contains([]string{manifestName, signatureName, flowName, sqlName}, name) {
			return fmt.Errorf("its %s unpacks to more than %d MiB, which is the limit", name, maxTextBytes>>20)
		}
	}
	return nil
}
