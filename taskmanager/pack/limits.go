package pack

import (
	"archive/zip"
	"fmt"
	"path"
	"slices"
	"strings"
)

// maxTextBytes bounds the files of a pack that are read into memory, some of them before its signature is checked.
const maxTextBytes = 64 << 20

// checkSizes refuses a pack in which one of those files is larger. Package zip reads no more than a file claims.
func checkSizes(z *zip.Reader) error {
	for _, f := range z.File {
		name := path.Base(strings.ReplaceAll(f.Name, `\`, "/"))
		if f.UncompressedSize64 > maxTextBytes && slices.Contains([]string{manifestName, signatureName, flowName, sqlName}, name) {
			return fmt.Errorf("its %s unpacks to more than %d MiB, which is the limit", name, maxTextBytes>>20)
		}
	}
	return nil
}
