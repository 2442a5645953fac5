"""The parts of `Host`, one for each subject. A part is a class if all hosts do the same, and a protocol if they differ."""
