"""What many commands share: options, help, output and questions."""
