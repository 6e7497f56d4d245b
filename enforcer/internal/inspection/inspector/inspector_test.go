package inspector
