module example

go 1.27

require whitewater v0.0.0

replace whitewater => ../whitewater
