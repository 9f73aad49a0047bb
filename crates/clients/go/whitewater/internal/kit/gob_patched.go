//go:build whitewater

package kit

import "encoding/gob"

func init() { forgetGobTypes = gob.SimForgetTypes }
