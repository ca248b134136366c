"""The scoring script."""
import sys

print("scored", sys.argv[1])
