package badger

import (
	"errors"
	"fmt"

	"github.com/holdfast-mqtt/holdfast/broker"
)

// ErrClosed means that the Store was closed before the call.
var ErrClosed = errors.New("store is closed")

// ErrInUse means that another process has the data directory open.
var ErrInUse = errors.New("in use by another process")

// ErrLayout means that the data directory has a format that this version does not know.
var ErrLayout = errors.New("unknown layout version")

// ErrBroken means that the disk has failed. The Store writes nothing more until it is opened again.
var ErrBroken = errors.New("an earlier write has failed")

// ErrNotEmpty means that the directory for a restored backup has files in it.
var ErrNotEmpty = errors.New("directory is not empty")

// ErrBackup means that a backup is truncated or corrupt.
var ErrBackup = errors.New("backup is damaged")

// ErrClusterBackup means that a cluster's backup was given to Restore instead of RestoreShards.
var ErrClusterBackup = errors.New("it is the backup of a cluster")

// ErrManifest means that the MANIFEST of a data directory, which lists its tables, is missing or
// cannot be read.
var ErrManifest = errors.New("MANIFEST can't be read")

// ErrNoSpace means that the disk has too little free space to open a data directory.
var ErrNoSpace = errors.New("the disk is full")

// ErrNoRoom is the old name of ErrNoSpace.
//
// Deprecated: Use ErrNoSpace.
var ErrNoRoom = ErrNoSpace

var (
	errTooMuchPending = fmt.Errorf("too many writes are waiting: %w", broker.ErrStoreFull)
	errDiskFull       = fmt.Errorf("the disk is full up to the reserve: %w", broker.ErrStoreFull)
	errReserveUsed    = fmt.Errorf("the disk is full and the reserve is used up: %w", broker.ErrStoreFull)
	errNameTooLong    = errors.New("name of the App is too long")
	errValueTooLarge  = errors.New("message is too large to be stored")
)
