"""What the file that is being loaded has used of Airflow 2. The parser turns it into notes."""

names: set[str] = set()  # that Airflow 3 does not have
without_effect: set[str] = set()  # arguments that Airflow 3 accepts and discards
